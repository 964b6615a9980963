package lottery

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
)

// A Close that only repeats requests must still run into its limit.
func TestOnlyTheReleaseOfAFurtherOwnerGivesCloseMoreTime(t *testing.T) {
	for name, request := range map[string]struct {
		owner, verb string
		answer      error
		gain        time.Duration
	}{
		"a further owner":            {owner: "b", verb: "Release", gain: time.Second},
		"a further owner that ended": {owner: "b", verb: "Release", answer: guard.ErrLost, gain: time.Second},
		"the same owner again":       {owner: "a", verb: "Release"},
		"a failed release":           {owner: "b", verb: "Release", answer: guard.ErrUnavailable},
		"another request":            {owner: "b", verb: "Renew"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, began := newLeases(), time.Now()
				require.NoError(t, l.contact("a", "Release", 0, func() error { return nil }))
				time.Sleep(time.Second)
				require.ErrorIs(t, l.contact(request.owner, request.verb, 0, func() error { return request.answer }), request.answer)
				assert.Equal(t, silenceLimit+request.gain, l.silentAt().Sub(began))
			})
		})
	}
}
