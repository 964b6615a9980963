package redisstore

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// acquireAfterGrace leaves the restart grace to the scripts if they may run INFO. Otherwise it
// reads the uptime before the grant, and again after it, since the server may restart in between.
func (s *Store) acquireAfterGrace(ctx context.Context, l *guard.Lease, grace int64) error {
	if !s.infoOutside.Load() {
		if err := s.take(ctx, l, grace); !errors.Is(err, errNoInfo) {
			if err == nil {
				s.access.info.Accepted()
			}
			return err
		}
	}
	if err := s.upFor(ctx, l.Name, grace); err != nil {
		return storekit.NeverSent(err)
	}
	s.infoOutside.Store(true)
	if err := s.take(ctx, l, 0); err != nil {
		return err
	}
	return s.upFor(ctx, l.Name, grace)
}

// upFor returns an error unless the server of a name has been up for that many seconds.
func (e *engine) upFor(ctx context.Context, name string, seconds int64) error {
	info, err := e.serverInfo(ctx, name, "server")
	if err != nil {
		if final := explain(name, err); isAboutLogin(err) || !isPermanent(final) {
			return e.judge(ctx, &e.access.info, name, err, final)
		}
	}
	if err = graceLeft(name, info, seconds); errors.Is(err, errNoInfo) {
		return e.access.info.refused(name, errNoInfo, err)
	}
	e.access.info.Accepted()
	return err
}

func graceLeft(name, info string, seconds int64) error {
	up, err := strconv.ParseInt(field(info, "uptime_in_seconds"), 10, 64)
	switch {
	case err != nil:
		return unavailable(name, errNoInfo, true)
	case up < seconds:
		return unavailable(name, &graceError{time.Duration(seconds-up) * time.Second}, false)
	}
	return nil
}
