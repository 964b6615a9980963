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
	maxStreams   = 16 // of all who watch
	every        = time.Second
	everyInCrowd = 4 * time.Second  // for those beyond maxStreams; well below MAX_SILENCE of page.js
	patience     = 10 * time.Second // for a browser that does not read
)

var crowded = fmt.Sprintf("%d other viewers already get live updates, which is the limit. This page refreshes every %s until one of them leaves.",
	maxStreams, brief(everyInCrowd))

// stream sends the page once a second, until the browser leaves or the server shuts down. A viewer
// beyond maxStreams gets it once, and is told when to ask again.
func (p *Page) stream(w http.ResponseWriter, r *http.Request, q query) {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would otherwise hold the events back until its buffer is full.
	select {
	case p.live <- struct{}{}:
		defer func() { <-p.live }()
	default:
		v := show(p.collect(r.Context(), q), q)
		v.Crowded = crowded
		_, _ = fmt.Fprintf(w, "retry: %d\n", everyInCrowd.Milliseconds())
		_ = sendEvent(w, v) // The browser may have left.
		return
	}
	ctx, stop := p.servers.follow(r)
	defer stop()
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		if err := sendEvent(w, show(p.collect(ctx, q), q)); err != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func sendEvent(w http.ResponseWriter, v view) error {
	out := http.NewResponseController(w)
	_ = out.SetWriteDeadline(time.Now().Add(patience)) // The server's own would end the stream.
	lines := dataLines.Replace(string(render("live", v)))
	if _, err := fmt.Fprintf(w, "data: %s\n\n", lines); err != nil {
		return err
	}
	return out.Flush()
}

// dataLines makes a text the data of one event. A carriage return ends a line there, too.
var dataLines = strings.NewReplacer("\n", "\ndata: ", "\r", "&#13;")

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
