package fence_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
)

// One holder writes by itself, has a service write, and that has another one write:
// all of them are the same to the storage.
func TestGrantIsTheSameHoldersAfterEachJourney(t *testing.T) {
	here := fence.Grant{Name: "order/é%2F", Token: 33, Owner: "ownerownerownerowner22"}
	other := here
	other.Owner = "other" + here.Owner[5:]
	there := here
	for range 2 {
		text, err := there.MarshalText()
		require.NoError(t, err)
		assert.NotContains(t, string(text), here.Owner)
		there = fence.Grant{}
		require.NoError(t, there.UnmarshalText(text))
		assert.Equal(t, here.Public(), there)
		assert.Equal(t, there, there.Public())
	}
	for _, pair := range [][2]fence.Grant{{here, there}, {there, here}, {there, there}} {
		assert.NoError(t, fence.Check(pair[0], pair[1]))
	}
	assert.ErrorIs(t, fence.Check(there, other), fence.ErrStale)
	assert.ErrorIs(t, fence.Check(other, there), fence.ErrStale)
	assert.Empty(t, fence.Grant{Name: "n", Token: 1}.Public().Owner)
}

func TestGrantInJSONLeavesOutTheOwner(t *testing.T) {
	type message struct{ Under, Not fence.Grant }
	out, err := json.Marshal(message{Under: fence.Grant{Name: "order/42", Token: 33, Owner: "secret"}})
	require.NoError(t, err)
	assert.NotContains(t, string(out), "secret")
	assert.Contains(t, string(out), `"Not":""`)
	got := message{Not: fence.Grant{Name: "left over", Token: 1}}
	require.NoError(t, json.Unmarshal(out, &got))
	assert.Equal(t, fence.Token(33), got.Under.Token)
	assert.Zero(t, got.Not)
}

func TestUnreadableTextLeavesTheGrantAlone(t *testing.T) {
	was := fence.Grant{Name: "n", Token: 1}
	for _, text := range []string{"5", `5; name=""`, `0; name="x"`, `05; name="x"`, `9007199254740992; name="x"`, `5; name="x`} {
		g := was
		require.Error(t, g.UnmarshalText([]byte(text)), text)
		assert.Equal(t, was, g)
	}
}

func TestTheTextOfAGrantHasLimits(t *testing.T) {
	longest := fence.Grant{Name: strings.Repeat("é", 256), Token: 1<<53 - 1, Owner: "~" + strings.Repeat("é", 127)}
	text, err := longest.MarshalText()
	require.NoError(t, err)
	var got fence.Grant
	require.NoError(t, got.UnmarshalText(text))
	assert.Equal(t, longest, got)

	for _, text := range []string{
		`5; name=` + strings.Repeat("x", 513), `5; name=` + strings.Repeat("x", 1<<20),
		`5; name=x; holder=` + strings.Repeat("x", 256), `5; name=x` + strings.Repeat(";a=1", 1024),
	} {
		require.ErrorContains(t, got.UnmarshalText([]byte(text)), "too long")
		assert.Equal(t, longest, got)
	}
}
