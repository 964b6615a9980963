//go:build unix

package doctest_test

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// buildGettingStarted returns the path of the page's program, built for the Redis at addr.
func buildGettingStarted(t *testing.T, addr string) string {
	t.Helper()
	program := codeBlock.FindStringSubmatch(readPages(t)["docs/getting-started.md"])[2]
	require.Contains(t, program, "localhost:6379")
	dir := t.TempDir()
	source, binary := filepath.Join(dir, "main.go"), filepath.Join(dir, "bank")
	require.NoError(t, os.WriteFile(source, []byte(strings.ReplaceAll(program, "localhost:6379", addr)), 0o600))
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", binary, source).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return binary
}

func TestGettingStartedHoldsBothAccountsAndFinishesATransferAfterSIGTERM(t *testing.T) {
	enterRoot(t)
	server := redistest.Start(t)
	binary := buildGettingStarted(t, server.Addr())
	port, err := proc.TakePort(false)
	require.NoError(t, err)
	defer proc.GivePort(port)
	bank := proc.UseChild(t, proc.Command{Path: binary, Env: []string{"LISTEN=" + proc.Loopback(port)}})

	post := func(body string) (status int) {
		url := "http://" + proc.Loopback(port) + "/transfers"
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
		assert.NoError(t, err)
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return 0
		}
		assert.NoError(t, response.Body.Close())
		return response.StatusCode
	}
	isListening := func() bool { return post(`{}`) == http.StatusBadRequest }
	require.Eventually(t, isListening, 30*time.Second, 10*time.Millisecond)

	client := server.Client(t)
	heldAccounts := func() int64 {
		return client.Exists(t.Context(), "bank-dev:lock:{account/a}", "bank-dev:lock:{account/b}").Val()
	}
	status := make(chan int, 1)
	go func() { status <- post(`{"From":"a","To":"b","Cents":100}`) }()
	require.Eventually(t, func() bool { return heldAccounts() == 2 }, 30*time.Second, 10*time.Millisecond)
	require.NoError(t, bank.Process.Signal(syscall.SIGTERM))

	assert.Equal(t, http.StatusCreated, <-status)
	assert.NoError(t, bank.Wait(), bank.Stderr())
	assert.Zero(t, heldAccounts())
}
