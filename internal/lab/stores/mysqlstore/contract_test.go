package mysqlstore_test

import (
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/guardtest"
)

// unusual has session settings that must make no difference.
const unusual = "?charset=latin1&clientFoundRows=true&parseTime=true&time_zone='-09:30'&sql_mode='ANSI,NO_BACKSLASH_ESCAPES'&sql_safe_updates=1"

func (d database) config() guardtest.Config {
	return guardtest.Config{
		New:  func(t *testing.T) guard.Store { return open(t, d.dsn) },
		Join: func(t *testing.T, _ guard.Store) guard.Store { return open(t, d.dsn+unusual) },
		Late: time.Second,
	}
}

func TestContract(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) { guardtest.Run(t, d.config()) })
}

func TestVerbs(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) { guardtest.Verbs(t, d.config()) })
}

func TestFleet(t *testing.T) {
	onBoth(t, func(t *testing.T, d database) { guardtest.Fleet(t, 80*time.Millisecond, d.config().New) })
}
