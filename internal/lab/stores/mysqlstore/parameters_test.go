package mysqlstore_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
)

func TestSessionSettingsDoNotAffectLocks(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		settings := []string{"sql_mode='ANSI'", "sql_select_limit=0"}
		if d.flavor == mysqlserver.MariaDB {
			settings = append(settings, "sql_mode='EMPTY_STRING_IS_NULL'")
		}
		for _, setting := range settings {
			s := open(t, d.dsn+"?"+setting)
			acquire(t, s, setting)
			assert.Contains(t, list(t, s), setting)
		}
	})
}

func TestAMistypedParameterIsNoOutage(t *testing.T) {
	t.Parallel()
	onBoth(t, func(t *testing.T, d database) {
		for _, parameter := range []string{
			"time_zone='Nowhere'", "time_zone=+00:00", "charset=none", "charset=utf8mb4&collation=none",
			"charset=latin1&collation=utf8mb4_bin", "wait_timeout='a'", "max_connections=5", "version=1",
		} {
			err := refusal(t, open(t, d.dsn+"?"+parameter))
			assert.True(t, permanent(err), "%s: %v", parameter, err)
		}
	})
}
