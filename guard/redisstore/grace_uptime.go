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
func (s *Store) acquireAfterGrace(ctx context.Context, r guard.Request, grace int64) (guard.Lease, error) {
	if !s.infoOutside.Load() {
		if l, err := s.take(ctx, r, grace); !errors.Is(err, errNoInfo) {
			if err == nil {
				s.access.info.Accepted()
			}
			return l, err
		}
	}
	if err := s.upFor(ctx, r.Name, grace); err != nil {
		return guard.Lease{}, storekit.NeverSent(err)
	}
	s.infoOutside.Store(true)
	l, err := s.take(ctx, r, 0)
	if err == nil {
		err = s.upFor(ctx, r.Name, grace)
	}
	if err != nil {
		return guard.Lease{}, err
	}
	return l, nil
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
