package servers_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
)

// mktemp -d makes such a folder. The server can only fail to reach it if the test runs as root.
func TestAPrivateTMPDIRWorksOrIsNamedAsTheCause(t *testing.T) {
	if os.Getenv("PRIVATE_TMPDIR") != "" {
		postgres.Start(t)
		return
	}
	dir := t.TempDir()
	require.NoError(t, os.Chmod(dir, 0o700))
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run="+t.Name())
	cmd.Env = append(cmd.Environ(), "PRIVATE_TMPDIR=1", "TMPDIR="+dir)
	out, err := cmd.CombinedOutput()
	if err != nil {
		require.Contains(t, string(out), "TMPDIR must be open to other users")
	}
}
