package telemetry_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/memstore"
)

func handOffWorkload(t *testing.T, observer guard.Observer) {
	t.Helper()
	locks, err := guard.New(memstore.New(), guard.Observe(observer), guard.Label("billing-7"))
	require.NoError(t, err)
	name := locks.Class("stock").Name("1")
	lock, err := guard.Acquire(t.Context(), name)
	require.NoError(t, err)
	done := make(chan error)
	go func() { done <- guard.Do(t.Context(), name, func(context.Context) error { return nil }) }()
	time.Sleep(20 * time.Millisecond)
	assert.NoError(t, lock.Release())
	assert.NoError(t, <-done)
}
