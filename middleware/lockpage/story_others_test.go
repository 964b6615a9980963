package lockpage_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestTheHeadlineNamesThreeFurtherProblemsAndCountsTheRest(t *testing.T) {
	inFleet(t, func(t *testing.T, f *fleet) {
		t.Helper()
		for i := range 2 {
			runHourly(t, f.store, fmt.Sprint("export-", i), errors.New("disk full"))
		}
		other := f.replica("pod-1")
		for _, name := range []string{"a", "b&c #1", "d", "e", "f"} {
			learn(t, f.here.Name(name), time.Millisecond)
			f.hold(other.Name(name))
			f.hold(f.here.Name(name))
			time.Sleep(time.Second)
		}
		f.watch("", 15*time.Second)
		assert.Equal(t, "a looks stuck Also: b&amp;c #1 looks stuck; d looks stuck; e looks stuck; "+
			"1 more lock needs attention; 2 more jobs need attention", f.headline())
		html := ask(f.page, "q=nothing").Body.String()
		assert.Contains(t, html, "<title>a looks stuck, and 6 more · holdfast</title>")
		for _, link := range []string{"?name=b%26c&#43;%231", "?#locks", "?#jobs"} {
			assert.Contains(t, html, `href="`+link+`"`)
		}

		f.link.freeze()
		f.watch("", 10*time.Second)
		assert.Contains(t, f.headline(), "The lock store does not answer Also: ")
	})
}
