package clienttest

import (
	"context"
	"regexp"
	"runtime"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// Load is a steady stream of calls of [guard.Try], and the most goroutines that they may need at a frozen server.
type Load struct{ PerSecond, Names, MaxGoroutines int }

var libraryCreator = regexp.MustCompile(`created by github.com/holdfast-go/holdfast/guard[\w/]*?(_test)?\.`)

// libraryGoroutines counts the goroutines that the Guard and the store have started.
func libraryGoroutines() (n int) {
	synctest.Wait()
	buffer := make([]byte, 16<<20)
	for _, creator := range libraryCreator.FindAllSubmatch(buffer[:runtime.Stack(buffer, true)], -1) {
		isOfATest := creator[1] != nil
		if !isOfATest {
			n++
		}
	}
	return n
}

// GoroutinesAreBounded shows that the goroutines of a store do not grow with the length of an outage, and that they
// end. It runs inside a synctest bubble. freeze makes the server answer nothing for that long.
func GoroutinesAreBounded(t *testing.T, store guard.Store, freeze func(time.Duration), load Load) {
	t.Helper()
	const frozenFor, countEvery = time.Minute, 10 * time.Second
	nothing := func(context.Context) error { return nil }
	locks, err := guard.New(store)
	require.NoError(t, err)
	defer func() { assert.NoError(t, locks.Close(t.Context())) }()
	require.NoError(t, guard.Do(t.Context(), locks.Name("first"), nothing))
	time.Sleep(time.Second)
	idle := libraryGoroutines()

	freeze(frozenFor)
	var calls sync.WaitGroup
	var counts []int
	for call := 0; len(counts) < int(frozenFor/countEvery); {
		for end := time.Now().Add(countEvery); time.Now().Before(end); call++ {
			name := locks.Name(strconv.Itoa(call % load.Names))
			calls.Go(func() { _, _ = guard.Try(t.Context(), name, nothing) })
			time.Sleep(time.Second / time.Duration(load.PerSecond))
		}
		counts = append(counts, libraryGoroutines()-idle)
	}
	t.Log("goroutines in the outage:", counts)
	second, last := counts[1], counts[len(counts)-1] // The first requests take 10 s to time out.
	assert.Positive(t, second)
	assert.LessOrEqual(t, last, second*5/4+2, "they grow")
	assert.LessOrEqual(t, last, load.MaxGoroutines)

	calls.Wait()
	time.Sleep(2 * time.Second)
	assert.LessOrEqual(t, libraryGoroutines()-idle, 2, "they are left after the thaw")
}
