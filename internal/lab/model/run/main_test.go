package main

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/lab/model/explore"
)

func TestARunThatSelectsNoCaseFails(t *testing.T) {
	all := func(explore.Case) bool { return true }
	assert.ErrorContains(t, run("no such model", all, false, 1, ""), "select no case")
}
