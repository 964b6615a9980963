package otelx_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/codes"

	"github.com/holdfast-go/holdfast/guard"
)

func TestOnlyWorkThatAShutdownHasToCancelIsAnErrorSpan(t *testing.T) {
	for drain, want := range map[time.Duration][]string{time.Hour: nil, time.Second: {"lock work"}} {
		synctest.Test(t, func(t *testing.T) {
			s, ctx := newScene(t, newTelemetry()), t.Context()
			defer s.rival(t, time.Hour)()
			var calls sync.WaitGroup
			calls.Go(func() { guard.Lead(ctx, s.guard.Name("leader"), untilDone) })
			calls.Go(func() { guard.Lead(ctx, s.name(), untilDone) })
			calls.Go(func() { guard.Do(ctx, s.name(), nothing) })
			calls.Go(func() { guard.All(ctx, []guard.Name{s.guard.Name("a"), s.name()}, nothing) })
			calls.Go(func() {
				limited, cancel := context.WithTimeout(ctx, time.Minute)
				defer cancel()
				guard.Do(limited, s.guard.Class("work").Name("1"), untilDone)
			})
			time.Sleep(time.Second)
			limited, cancel := context.WithTimeout(ctx, drain)
			defer cancel()
			assert.Equal(t, want == nil, s.guard.Shutdown(limited) == nil)
			calls.Wait()
			require.ErrorIs(t, guard.Do(ctx, s.name(), nothing), guard.ErrClosed)

			var failed []string
			for _, span := range s.all() {
				if span.Status().Code == codes.Error {
					failed = append(failed, span.Name())
				}
			}
			assert.Equal(t, want, failed)
		})
	}
}
