package schema_test

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	release      = "b2d8306" // The releases from 721cc7e to this one have installed the same text, and users need not replace it.
	firstRelease = "a32893e" // It has neither permits nor saved values.
)

func schemaOf(t testing.TB, commit string) string {
	t.Helper()
	text, err := exec.Command("git", "show", commit+":guard/pgstore/schema.sql").Output()
	require.NoError(t, err, "the schema of release %s cannot be read. In a shallow clone, run: git fetch --unshallow", commit)
	return string(text)
}
