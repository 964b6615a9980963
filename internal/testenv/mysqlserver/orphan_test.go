//go:build unix

package mysqlserver_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
)

// slowInstaller waits until its parent reads its output, kills that parent, and reports if it lives on.
const slowInstaller = `#!/bin/sh
exec 3>"$INSTALLER_PIPE"
head -c 2000000 /dev/zero
kill -9 $PPID
for i in 1 2 3 4 5 6 7 8 9 10; do sleep 1 3>&-; done
echo alive >&3
`

// A mysqld that initializes a data directory keeps running if that directory is removed.
func TestTheInstallerEndsWithItsParent(t *testing.T) {
	if os.Getenv("INSTALLER_PIPE") != "" {
		_, err := mysqlserver.Start(mysqlserver.MySQL)
		t.Fatal("the installer did not kill this process:", err)
	}
	cache := t.TempDir()
	bin, pipe := filepath.Join(cache, "holdfast/mysqld/bin"), filepath.Join(cache, "pipe")
	require.NoError(t, os.MkdirAll(bin, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(bin, "mysqld"), []byte(slowInstaller), 0o700))
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	parent := exec.Command(os.Args[0], "-test.run="+t.Name())
	parent.Env = append(os.Environ(), "XDG_CACHE_HOME="+cache, "INSTALLER_PIPE="+pipe)
	require.NoError(t, parent.Start())
	report, err := os.ReadFile(pipe)
	require.NoError(t, err)
	require.ErrorContains(t, parent.Wait(), "killed")
	require.Empty(t, string(report))
}
