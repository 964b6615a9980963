package compat_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

var commandToRun = regexp.MustCompile(`"(holdfast \w+ [^"]+)"`)

// advisedBy returns the command that script advises.
func (o operator) advisedBy(script string) string {
	o.Helper()
	out, _ := o.try(script)
	m := commandToRun.FindStringSubmatch(out)
	require.NotNil(o, m, "%s\n%s", script, out)
	return m[1]
}

// The environment names another store and prefix, which advised commands used to act on.
func TestAdvisedCommandsReachTheRedisOfTheFlags(t *testing.T) {
	o := newOperator(t)
	server := redistest.Start(t)
	require.NoError(t, server.Client(t).Do(t.Context(), "ACL", "SETUSER", "app", "on", ">hush", "~*", "&*", "+@all").Err())
	passwordFile := filepath.Join(t.TempDir(), "it's a file")
	require.NoError(t, os.WriteFile(passwordFile, []byte("hush"), 0o600))
	o = o.with("HOLDFAST_STORE="+redistest.Start(t).Addr(), "HOLDFAST_PREFIX=other:", "R="+server.Addr(), "FILE="+passwordFile)

	for _, flags := range []string{
		`--store "redis://$R/1?dial_timeout=9s&read_timeout=9s" --prefix shop:`,
		`--store=redis://$R/2 --prefix ''`,
		`--store redis://app@$R/3 --password-file "$FILE"`,
		`--store redis://app:hush@$R/4`,
	} {
		follow := func(script string) string {
			advised := o.advisedBy(script)
			assert.NotContains(t, advised, "hush")
			return o.succeeds(strings.Replace(advised, "PASSWORD", "hush", 1))
		}
		once := "holdfast once " + flags + " --every 1d a -- echo ran"
		o.succeeds("holdfast job " + flags + " --once --cron '@every 1s' a -- true")
		follow(once)
		assert.Contains(t, o.succeeds(once), "ran")
		assert.Contains(t, follow("holdfast jobs --check a "+flags), "succeeded on")
		assert.Regexp(t, `(?m)^a +.*cool`, follow("holdfast show misspelt "+flags))
		assert.Contains(t, follow("holdfast run "+flags+" -n a -- true"), "Ended the cool-down")
	}
}

func TestAnAdvisedMigrationReachesTheDatabaseOfTheFlags(t *testing.T) {
	o := newOperator(t)
	o = o.with("U="+postgres.Start(t), "HOLDFAST_PREFIX=only-for-redis:")
	for _, script := range []string{`holdfast check --store "$U"`, `holdfast run --store "$U" --schema locks a -- true`} {
		advised := o.advisedBy(script)
		assert.LessOrEqual(t, strings.Count(advised, "--schema"), 1, advised)
		o.succeeds(advised)
		o.succeeds(script)
	}
}
