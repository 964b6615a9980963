package fence_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/fence"
)

func TestAGrantIsReadFromTheJSONOfEitherRelease(t *testing.T) {
	before := fence.Grant{Name: "before", Token: 1}
	for text, want := range map[string]fence.Grant{
		`{"Name":"order/42","Token":7,"Owner":"me"}`: {Name: "order/42", Token: 7, Owner: "me"},
		`"7; holder=~me; name=\"order/42\""`:         {Name: "order/42", Token: 7, Owner: "~me"},
		`""`:                                         {},
		`null`:                                       before,
	} {
		g := before
		require.NoError(t, json.Unmarshal([]byte(text), &g), text)
		assert.Equal(t, want, g, text)
	}
	for _, text := range []string{`7`, `"7"`, `{"Name":"a","Token":"x"}`} {
		g := before
		assert.Error(t, json.Unmarshal([]byte(text), &g), text)
		assert.Equal(t, before, g, text)
	}
	var keys map[fence.Grant]bool
	require.NoError(t, json.Unmarshal([]byte(`{"1; name=before":true}`), &keys))
	assert.True(t, keys[before])
}
