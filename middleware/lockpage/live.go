package lockpage

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

// How streams work.
const (
	maxStreams = 16 // of all who watch
	every      = time.Second
	patience   = 10 * time.Second // for a browser that does not read
)

// stream sends what has changed once a second, until the browser leaves or the server shuts
// down.
func (p *Page) stream(w http.ResponseWriter, r *http.Request, q query) {
	select {
	case p.live <- struct{}{}:
		defer func() { <-p.live }()
	default:
		http.Error(w, "Too many watch already.", http.StatusServiceUnavailable)
		return
	}
	ctx, stop := p.servers.follow(r)
	defer stop()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would otherwise hold the events back until its buffer is full.
	out := http.NewResponseController(w)
	tick := time.NewTicker(every)
	defer tick.Stop()
	var last view
	for {
		v := show(p.collect(ctx, q), q)
		lines := dataLines.Replace(string(render("live", v.since(&last))))
		_ = out.SetWriteDeadline(time.Now().Add(patience)) // the server's own would end the stream
		if _, err := fmt.Fprintf(w, "data: %s\n\n", lines); err != nil || out.Flush() != nil {
			return
		}
		last = v
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// dataLines makes a text the data of one event. A carriage return ends a line there, too.
var dataLines = strings.NewReplacer("\n", "\ndata: ", "\r", "&#13;")

// since marks the rows that were the same before.
func (v view) since(last *view) view {
	if v.List == nil || last.List == nil {
		return v
	}
	before := make(map[string]row, len(last.List.Rows))
	for _, r := range last.List.Rows {
		before[r.Key] = r
	}
	l := *v.List
	l.Rows = append([]row(nil), l.Rows...)
	for i, r := range l.Rows {
		l.Rows[i].Same = before[r.Key] == r
	}
	v.List = &l
	return v
}

// shutdowns ends the streams of a server that shuts down, which would otherwise wait for them.
type shutdowns struct {
	mu  sync.Mutex
	ctx map[*http.Server]context.Context
}

// follow returns a context that ends with the request, or when its server shuts down.
func (s *shutdowns) follow(r *http.Request) (context.Context, func()) {
	ctx, cancel := context.WithCancel(r.Context())
	server, _ := r.Context().Value(http.ServerContextKey).(*http.Server)
	if server == nil {
		return ctx, cancel
	}
	s.mu.Lock()
	ending := s.ctx[server]
	if ending == nil { // a server cannot forget what it was told to run, so it is told once
		var end func()
		ending, end = context.WithCancel(context.Background())
		server.RegisterOnShutdown(end)
		if s.ctx == nil {
			s.ctx = map[*http.Server]context.Context{}
		}
		s.ctx[server] = ending
	}
	s.mu.Unlock()
	forget := context.AfterFunc(ending, cancel)
	return ctx, func() { forget(); cancel() }
}
