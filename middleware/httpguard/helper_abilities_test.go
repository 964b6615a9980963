package httpguard_test

import (
	"bufio"
	"net"
	"net/http"
)

// plain is a ResponseWriter without optional abilities, and counts calls by
// method name.
type plain struct {
	http.ResponseWriter
	calls map[string]int
}

type (
	flushes  struct{ p *plain }
	hijacks  struct{ p *plain }
	pushes   struct{ p *plain }
	notifies struct{ p *plain }
)

func (a flushes) Flush() { a.p.calls["Flush"]++ }

func (a hijacks) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	a.p.calls["Hijack"]++
	return nil, nil, nil
}

func (a pushes) Push(string, *http.PushOptions) error {
	a.p.calls["Push"]++
	return nil
}

func (a notifies) CloseNotify() <-chan bool {
	a.p.calls["CloseNotify"]++
	return nil
}

// abilities are writers by the set of their optional abilities, in bit order: Flush,
// Hijack, Push, CloseNotify. The last one has a set that nobody uses.
func abilities(p *plain) map[int]http.ResponseWriter {
	f, h, u, n := flushes{p}, hijacks{p}, pushes{p}, notifies{p}
	return map[int]http.ResponseWriter{
		0: p,
		1: struct {
			*plain
			flushes
		}{p, f},
		2: struct {
			*plain
			hijacks
		}{p, h},
		3: struct {
			*plain
			flushes
			hijacks
		}{p, f, h},
		4: struct {
			*plain
			pushes
		}{p, u},
		5: struct {
			*plain
			flushes
			pushes
		}{p, f, u},
		7: struct {
			*plain
			flushes
			hijacks
			pushes
		}{p, f, h, u},
		11: struct {
			*plain
			flushes
			hijacks
			notifies
		}{p, f, h, n},
		13: struct {
			*plain
			flushes
			pushes
			notifies
		}{p, f, u, n},
		15: struct {
			*plain
			flushes
			hijacks
			pushes
			notifies
		}{p, f, h, u, n},
	}
}

// noHijack offers a hijack that fails, as the second one of a connection does.
type noHijack struct{ http.ResponseWriter }

func (noHijack) Hijack() (net.Conn, *bufio.ReadWriter, error) { return nil, nil, http.ErrHijacked }
