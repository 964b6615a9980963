// Package stack sizes the stack of a goroutine that lives for one request. Such a goroutine calls one of the functions
// first, while its stack is still cheap to copy. Otherwise the runtime doubles the stack several times and adjusts all of
// its frames each time, which takes up to a fifth of the client's processor time.
package stack

import "runtime"

// GrowTo8KiB makes room for a renewal through redisstore, or for a batch through go-redis.
//
//go:noinline
func GrowTo8KiB() {
	var frame [5 << 10]byte
	runtime.KeepAlive(&frame)
}

// GrowTo16KiB makes room for a request through both redisstore and go-redis.
//
//go:noinline
func GrowTo16KiB() {
	var frame [10 << 10]byte
	runtime.KeepAlive(&frame)
}
