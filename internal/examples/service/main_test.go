package main

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/job"
	"github.com/holdfast-go/holdfast/guard/redisstore"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// The test binary is the service as well.
func TestMain(m *testing.M) {
	if os.Getenv("HTTP_ADDR") != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// start runs the service, and returns its address and a function that waits for a line of its output.
func start(t *testing.T, server *redistest.Server) (service *proc.Child, addr string, await func(line string)) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, listener.Close())
	service = proc.UseChild(t, proc.Command{Env: []string{"REDIS_ADDR=" + server.Addr(), "HTTP_ADDR=" + listener.Addr().String()}, Stderr: t.Output()})
	lines, said := bufio.NewScanner(service.Out), map[string]bool{}
	return service, listener.Addr().String(), func(line string) {
		for !said[line] {
			require.True(t, lines.Scan(), "the service has ended before %q", line)
			said[lines.Text()] = true
		}
	}
}

func TestPrometheusGetsEveryMetricOfTheAlertRulesForJobs(t *testing.T) {
	_, addr, await := start(t, redistest.Start(t))
	await("account c ended")
	rules, err := os.ReadFile("../../../otelx/alerts.yml")
	require.NoError(t, err)
	names := regexp.MustCompile(`distributed_lock_job_\w+_(total|seconds)`).FindAllString(string(rules), -1)
	require.NotEmpty(t, names)
	assert.EventuallyWithT(t, func(c *assert.CollectT) {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+"/metrics", nil)
		require.NoError(c, err)
		response, err := http.DefaultClient.Do(request)
		require.NoError(c, err)
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		require.NoError(c, err)
		for _, name := range append(names, "distributed_lock_acquire_duration_seconds_count") {
			assert.Contains(c, string(page), "\n"+name+"{")
		}
	}, time.Minute, 50*time.Millisecond)
}

func TestSIGTERMLetsARequestAndARunFinishAndEndsTheTerm(t *testing.T) {
	server := redistest.Start(t)
	service, addr, await := start(t, server)
	await("term began")
	await("account a began")
	await("shipment began")
	slow, err := net.Dial("tcp", addr) // It keeps the server from stopping.
	require.NoError(t, err)
	_, err = slow.Write([]byte("POST /orders/1/pay HTTP/1.1\r\nHost: shop\r\nContent-Length: 1\r\n\r\n"))
	require.NoError(t, err)
	status := make(chan int, 1)
	go func() {
		defer close(status)
		response, err := http.Post("http://"+addr+"/orders/42/pay", "", nil)
		if assert.NoError(t, err) {
			defer response.Body.Close()
			status <- response.StatusCode
		}
	}()
	await("payment began")
	require.NoError(t, service.Process.Signal(syscall.SIGTERM))
	await("term ended")
	await("account c ended")
	assert.Equal(t, http.StatusCreated, <-status)
	require.NoError(t, slow.Close())
	require.NoError(t, service.Wait())

	store, err := redisstore.New(server.Client(t), redisstore.Prefix("shop-prod:"))
	require.NoError(t, err)
	require.NoError(t, store.List(t.Context(), func(s guard.State) bool { return assert.Fail(t, "a name is still taken", s.Name) }))
	jobs, err := job.List(t.Context(), store)
	require.NoError(t, err)
	assert.Equal(t, job.Succeeded, jobs[0].State)
}
