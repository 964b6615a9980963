package grpcguard

import (
	"context"
	"fmt"

	"google.golang.org/grpc/metadata"

	"github.com/holdfast-go/holdfast/fence"
)

// tokenKey is the name of httpguard's header. grpc-gateway passes that header on only if its matcher is told to.
const tokenKey = "fencing-token"

// Present returns a copy of ctx for a call to another service, whose metadata has the
// grant of the lock that ctx is under, so that the service can fence its own storage:
//
//	reply, err := stock.Reserve(grpcguard.Present(ctx), request)
//
// Under several locks, also those of guard.All, it sends the innermost one: see fence.By. The owner
// stays secret, see fence.Grant.Public. Without a lock no grant is sent.
func Present(ctx context.Context) context.Context {
	md, sent := metadata.FromOutgoingContext(ctx) // a copy
	if !sent {
		md = metadata.MD{}
	}
	md.Delete(tokenKey)
	if grant, err := fence.Require(ctx); err == nil {
		text, _ := grant.MarshalText() // it has no errors
		md.Set(tokenKey, string(text))
	}
	return metadata.NewOutgoingContext(ctx, md)
}

// Presented returns the grant that a client sent with [Present]. Pass it by
// fence.NewContext to the storage. An error has the status INVALID_ARGUMENT, and matches
// fence.ErrMissing if the client sent no grant.
//
// Believe it only from clients that are authenticated and allowed to hold the lock of
// that name: a storage that has accepted a token refuses all lower ones, so one
// made-up high token locks every holder out.
func Presented(ctx context.Context) (fence.Grant, error) {
	var g fence.Grant
	values := metadata.ValueFromIncomingContext(ctx, tokenKey)
	if len(values) == 0 {
		return g, badKey.fail(fmt.Errorf("%w (%w)", lacks("the metadata key %q is missing", tokenKey), fence.ErrMissing), 0)
	}
	if len(values) > 1 {
		return g, badKey.fail(lacks("the metadata key %q has %d values", tokenKey, len(values)), 0)
	}
	if err := g.UnmarshalText([]byte(values[0])); err != nil || g.Token == 0 {
		return fence.Grant{}, badKey.fail(lacks("the metadata key %q is malformed or too long", tokenKey), 0)
	}
	return g, nil
}
