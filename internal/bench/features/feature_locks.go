package main

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"github.com/holdfast-go/holdfast/fence"
	"github.com/holdfast-go/holdfast/guard"
)

var lockFeatures = []feature{
	{name: "`Do`", sizes: oneAndAHundredCalls, setUp: onName(do)},
	{name: "`Do`, `Shared`", sizes: oneAndAHundredCalls, setUp: onName(do, guard.Shared())},
	{name: "`Do`, `AtMost`", sizes: oneAndAHundredCalls, setUp: onName(do, guard.AtMost(5))},
	{name: "`Acquire` and `Release`", sizes: oneAndAHundredCalls, setUp: onName(acquireAndRelease)},
	{name: "`Try`, held", sizes: oneAndAHundredCalls, prepare: hold, setUp: onName(tryInVain)},
	{name: "`Lead`", sizes: oneAndAHundredCalls, setUp: onName(lead)},
	{name: "`Holder`", sizes: oneAndAHundredCalls, prepare: hold, setUp: onName(findHolder)},
	{name: "`Break`", sizes: oneAndAHundredCalls, prepare: hold, setUp: breakLock},
	{name: "`All`", sizes: sizes("names", 2, 100, 1000), setUp: all},
}

// heldWith has the fence.Token of each name that [hold] has taken.
var heldWith sync.Map

// hold takes a lock until the store is reset.
func hold(ctx context.Context, other *replica, name string, _ int) error {
	lease, err := other.store.Acquire(ctx, guard.Request{Name: name, Owner: rand.Text()[:22], Label: "other", TTL: time.Hour})
	heldWith.Store(name, lease.Token)
	return err
}

func tokenOf(name string) fence.Token {
	token, _ := heldWith.Load(name)
	return token.(fence.Token)
}

func holdMany(ctx context.Context, other *replica, n int) error {
	return inParallel(n, func(int) error { return hold(ctx, other, newName(), 1) })
}

func do(ctx context.Context, name guard.Name) error { return guard.Do(ctx, name, nothing) }

func lead(ctx context.Context, name guard.Name) error { return guard.Lead(ctx, name, nothing) }

func acquireAndRelease(ctx context.Context, name guard.Name) error {
	lock, err := guard.Acquire(ctx, name)
	if err != nil {
		return err
	}
	return lock.Release()
}

func tryInVain(ctx context.Context, name guard.Name) error {
	ran, err := guard.Try(ctx, name, nothing)
	return expect(false, ran, err)
}

func findHolder(ctx context.Context, name guard.Name) error {
	_, held, err := guard.Holder(ctx, name)
	return expect(true, held, err)
}

func breakLock(_ context.Context, r *replica, _ int) (call, error) {
	return func(ctx context.Context, name string) error {
		return guard.Break(ctx, r.locks.Name(name), tokenOf(name))
	}, nil
}

func all(_ context.Context, r *replica, n int) (call, error) {
	return func(ctx context.Context, name string) error {
		return guard.All(ctx, namesOf(r.locks, name, n), nothing)
	}, nil
}
