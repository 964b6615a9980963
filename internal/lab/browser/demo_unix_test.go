//go:build unix

package browser_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// startDemo runs "holdfast demo --serve", and returns its process and the address of its page.
func startDemo(t *testing.T) (demo *proc.Child, url string) {
	t.Helper()
	cmd := clitest.Command("demo", "--serve", "127.0.0.1:0")
	demo = proc.UseChild(t, proc.Command{Args: cmd.Args[1:], Env: cmd.Env})
	line, err := demo.Out.ReadString('\n')
	require.NoError(t, err)
	_, url, _ = strings.Cut(strings.TrimSpace(line), " on ")
	return demo, url
}

func TestTheDemoShowsJobsAndCommandsThatAreMarkedAsExamples(t *testing.T) {
	t.Parallel()
	_, url := startDemo(t)
	b := open(t, look{width: 1280, height: 900}, url)
	b.sees(`!!document.querySelector('.jobs .run-succeeded') && !!document.querySelector('.cmd')`)
	assert.ElementsMatch(t, []string{"purge-carts", "send-invoices"}, b.texts(".jobs .name"))
	steps := b.texts(".do li")
	require.Len(t, steps, 2)
	assert.Contains(t, steps[0], "Look closer Example\nholdfast show product/")
	assert.Contains(t, steps[1], "Take the lock away Example\nholdfast unlock product/")
	for _, step := range steps {
		assert.Contains(t, step, "no command can reach the demo")
	}
	keep(t, "demo.png", b)

	assert.NotContains(t, stuck(t, ""), "Example", "a command that works")
}

func TestAFrozenServiceIsNoticedWithinTenSeconds(t *testing.T) {
	t.Parallel()
	demo, url := startDemo(t)
	b := open(t, look{width: 1280, height: 900}, url)
	b.awaitUpdates(2)
	require.NoError(t, demo.Freeze())
	frozen := time.Now()
	b.sees(isLost)
	assert.Less(t, time.Since(frozen), 10*time.Second)
	assert.Contains(t, b.text("#lost"), b.text("#clock"), "the time of the last update")
	assert.Contains(t, eval[string](b, `document.title`), "No updates")
	assert.NotContains(t, b.text("header"), "store answers")
	keep(t, "frozen.png", b)

	require.NoError(t, demo.Thaw())
	b.sees("!" + isLost)
	b.awaitUpdates(1)
	assert.NotContains(t, eval[string](b, `document.title`), "No updates")
	assert.Contains(t, b.text("header"), "store answers")
}

func TestTheNoticeOfAKilledServiceStaysInView(t *testing.T) {
	t.Parallel()
	demo, url := startDemo(t)
	b := open(t, look{width: 390, height: 600}, url)
	b.sees(`document.documentElement.scrollHeight > 2000`)
	b.run(`scrollTo(0, 1000)`)
	demo.Kill()
	b.sees(isLost)
	assert.Greater(t, eval[float64](b, `scrollY`), 500.0)
	assert.True(t, b.isInView("#lost"))
	keep(t, "killed.png", b)
}
