package pgdsn_test

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/pgdsn"
)

func TestConnectionStrings(t *testing.T) {
	for _, tc := range []struct{ dsn, address, changed string }{
		{"postgres://u:secret@a:1,b:2/db", "a:1,b:2", ""},
		{"postgres://u:sec/ret@a/db", "", ""},
		{"postgresql://a?pool_max_conns=1", "a", "postgresql://a"},
		{"postgres:///db?pool_min_conns=1&host=a&options=x%20y&pool_max_conns=2", "a", "postgres:///db?host=a&options=x%20y"},
		{"host=a port=1 pool_max_conns = 4", "a:1", "host=a port=1 "},
		{`host='a' password='x\' host=b pool_max_conns=4'`, "a", ""},
		{"registeredConnConfig0", "", ""},
	} {
		assert.Equal(t, tc.address, pgdsn.Address(tc.dsn), tc.dsn)
		assert.Equal(t, cmp.Or(tc.changed, tc.dsn), pgdsn.WithoutPoolParameters(tc.dsn))
	}
}

const timeout, primary = "connect_timeout=2", "target_session_attrs=read-write"

func clearVariables(t *testing.T) {
	t.Helper()
	for _, variable := range []string{"PGHOST", "PGCONNECT_TIMEOUT", "PGTARGETSESSIONATTRS"} {
		t.Setenv(variable, "")
	}
}

func TestSeveralHostsGetTheSettingsForAFailoverThatTheyLack(t *testing.T) {
	clearVariables(t)
	for dsn, want := range map[string]string{
		"postgres://u:pw@a:1,b:2/db":                     "postgres://u:pw@a:1,b:2/db?" + timeout + "&" + primary,
		"postgresql://a,b?":                              "postgresql://a,b?" + timeout + "&" + primary,
		"postgres://a,b/db?user=app@db":                  "postgres://a,b/db?" + timeout + "&" + primary + "&user=app@db",
		"postgres:///db?host=a%2Cb":                      "postgres:///db?" + timeout + "&" + primary + "&host=a%2Cb",
		"postgres://u:connect_timeout@a,b/db":            "postgres://u:connect_timeout@a,b/db?" + timeout + "&" + primary,
		"postgres://a,b/db?connect_timeout=0":            "postgres://a,b/db?" + primary + "&connect_timeout=0",
		"postgres://a,b/db?target_session_attrs=primary": "postgres://a,b/db?" + timeout + "&target_session_attrs=primary",
		"host=a,b password=":                             timeout + " " + primary + " host=a,b password=",
		"hostaddr='10.0.0.1,10.0.0.2'":                   timeout + " " + primary + " hostaddr='10.0.0.1,10.0.0.2'",
		"host=a,b connect_timeout = 9":                   primary + " host=a,b connect_timeout = 9",
	} {
		assert.Equal(t, want, pgdsn.WithFailover(dsn))
		assert.Equal(t, want, pgdsn.WithFailover(want))
	}
}

func TestASingleHostGetsNoSettings(t *testing.T) {
	clearVariables(t)
	for _, dsn := range []string{
		"", "postgres://u:p,w@a/db", "postgres://a/db?search_path=x,y", "postgres://a,b/db?host=c", "host=a password=p,w", "password='host=a,b'",
	} {
		assert.Equal(t, dsn, pgdsn.WithFailover(dsn))
	}
}

func TestTheVariablesOfPostgreSQLCountLikeParameters(t *testing.T) {
	clearVariables(t)
	t.Setenv("PGHOST", "a,b")
	t.Setenv("PGCONNECT_TIMEOUT", "9")
	for dsn, want := range map[string]string{
		"":                      primary + " ",
		"dbname=db":             primary + " dbname=db",
		"postgres:///db":        "postgres:///db?" + primary,
		"postgres://c/db":       "postgres://c/db",
		"registeredConnConfig0": "registeredConnConfig0",
	} {
		assert.Equal(t, want, pgdsn.WithFailover(dsn))
	}
}
