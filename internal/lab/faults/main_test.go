package main

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestATopologyThatSelectsNoSettingFails(t *testing.T) {
	original := os.Args
	t.Cleanup(func() { os.Args = original })
	os.Args = []string{"faults", "-topology", "nowhere", "-scenes", "0", "-control", "0", "-paths", "0", "-save", t.TempDir()}
	assert.ErrorContains(t, run(), `no setting has "nowhere"`)
}
