package grpcguard

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// This file steers the retry policy of a client, which sees only the code of a status and the pushback.
//
// Source: gRPC proposal A6, https://github.com/grpc/proposal/blob/master/A6-client-retries.md

// pushBack tells a client with a retry policy when to try again, in ms, or with
// -1 that it must not.
func (c call) pushBack(ms int64) {
	c.trailer(metadata.Pairs("grpc-retry-pushback-ms", strconv.FormatInt(ms, 10)))
}

// forbidOnceKey leads to a *sync.Once that the interceptors of a tracked call share, so that the trailer has one value.
type forbidOnceKey struct{}

// forbidRetry keeps the client from repeating a call that has run.
func (c call) forbidRetry(ctx context.Context) {
	if once, shared := ctx.Value(forbidOnceKey{}).(*sync.Once); shared {
		once.Do(func() { c.pushBack(-1) })
		return
	}
	c.pushBack(-1)
}

// pushbackFor returns delay in ms, or -1 if a retry after it would have too little time. The
// deadline spans all attempts, so a client that sleeps past it reports DEADLINE_EXCEEDED and no
// longer knows that the call did not run.
func pushbackFor(ctx context.Context, delay time.Duration) int64 {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < delay+min(delay, time.Second) {
		return -1
	}
	return delay.Milliseconds()
}

// passesForRefusal reports whether a client would repeat a call that has run and ended with err, although its handler
// has not asked for that. Retry policies list these codes for the sake of refusals.
func passesForRefusal(ctx context.Context, err error) bool {
	st := status.Convert(err)
	if st.Code() != codes.Aborted && st.Code() != codes.Unavailable {
		return false
	}
	isDismissed := errors.Is(err, errDismissed) || errors.Is(context.Cause(ctx), errDismissed)
	return !isDismissed && !slices.ContainsFunc(st.Details(), isRetryInfo)
}

func isRetryInfo(detail any) bool {
	_, is := detail.(*errdetails.RetryInfo)
	return is
}
