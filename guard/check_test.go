package guard_test

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
	"github.com/holdfast-go/holdfast/retry"
)

// diagnosed is a store with findings of the test's choice.
type diagnosed struct {
	*memstore.Store
	found guard.Findings
}

func (d diagnosed) Diagnose(context.Context) guard.Findings { return d.found }

func TestCheckLogsEachWarningAndReturnsTheErrors(t *testing.T) {
	store := diagnosed{memstore.New(), guard.Findings{
		{Topic: "version", Text: "fine"},
		{Topic: "persistence", Text: "off", Advice: "on"},
		{Server: "db:1", Topic: "replicas", Text: "none", Advice: "some"},
		{Topic: "schema", Text: "missing", Advice: "migrate", Err: guard.ErrUnsupported},
	}}
	var out bytes.Buffer
	g := newGuard(t, store, guard.Observe(guard.Log(slog.New(slog.NewTextHandler(&out, nil)))))
	err := g.Class("order").Check(t.Context())
	require.ErrorIs(t, err, guard.ErrUnsupported)
	assert.True(t, retry.IsPermanent(err))
	assert.Contains(t, out.String(), `level=WARN msg="store needs attention" topic=persistence finding=off advice=on`+"\n")
	assert.Contains(t, out.String(), `topic=replicas finding=none advice=some server=db:1`+"\n")
	assert.Equal(t, 2, strings.Count(out.String(), "\n"))
}

func TestCheckWarnsWithoutAnObserver(t *testing.T) {
	var out bytes.Buffer
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&out, nil)))
	require.NoError(t, newGuard(t, memstore.New()).Check(t.Context()))
	assert.Contains(t, out.String(), "exist only in this process")
}

func TestCheckReportsAnOutageAsPassing(t *testing.T) {
	store := memstore.New()
	store.SetOutage(true)
	err := newGuard(t, store, guard.Observe(guard.Log(slog.New(slog.DiscardHandler)))).Check(t.Context())
	require.ErrorIs(t, err, guard.ErrUnavailable)
	assert.False(t, retry.IsPermanent(err))
}

func TestCheckPassesAStoreWithoutChecksButNoInvalidGuard(t *testing.T) {
	g := newGuard(t, struct{ guard.Store }{memstore.New()})
	require.NoError(t, g.Check(t.Context()))
	require.ErrorIs(t, g.Class("").Check(t.Context()), guard.ErrInvalid)
	require.ErrorIs(t, new(guard.Guard).Check(t.Context()), guard.ErrInvalid)
}
