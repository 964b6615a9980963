package schema_test

import (
	"fmt"
	"strings"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver "pgx"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

const (
	roles = `CREATE ROLE migrator; CREATE ROLE "The App"; CREATE ROLE operator`

	revokeByDefault = `ALTER DEFAULT PRIVILEGES FOR ROLE migrator, postgres REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;`
	revokeExisting  = `REVOKE EXECUTE ON ALL FUNCTIONS IN SCHEMA locks FROM PUBLIC;`
	grantExisting   = `GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA locks TO "The App" WITH GRANT OPTION;`
)

// policies are ways in which an administrator restricts the functions of an installed release.
var policies = map[string]string{
	"none":                    "",
	"revoked from each":       revokeExisting + grantExisting,
	"revoked by default too":  revokeExisting + grantExisting + revokeByDefault,
	"revoked by default only": revokeByDefault,
}

// installation is a database in whose schema locks the role migrator has installed a release.
type installation struct {
	admin, app *session
	names      int // This many locks have been used.
}

// installer starts a server, and returns a function that adds an installation to it.
func installer(t *testing.T) func(t *testing.T, commit, policy string) *installation {
	t.Helper()
	dsn := postgres.Start(t)
	connect(t, dsn, "postgres").run(roles)
	databases := 0
	return func(t *testing.T, commit, policy string) *installation {
		t.Helper()
		databases++
		name := fmt.Sprint("database", databases)
		i := &installation{admin: createDatabase(t, dsn, name), app: connect(t, dsn, name)}
		i.admin.run(`CREATE SCHEMA locks AUTHORIZATION migrator; GRANT USAGE ON SCHEMA locks TO PUBLIC; SET search_path = locks`)
		i.admin.run("SET LOCAL ROLE migrator;" + schemaOf(t, commit))
		i.admin.run(`GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast TO "The App";` + policy)
		i.app.run(`SET ROLE "The App"; SET search_path = locks`)
		return i
	}
}

// useLocks has the program's role go through each function that every release has.
func (i *installation) useLocks(t *testing.T, when string) {
	t.Helper()
	i.names++
	name, holder, waiter := fmt.Sprint("name", i.names), ownerNumber(1), ownerNumber(2)
	acquire := func(owner string) string {
		return "SELECT said FROM " + invocation("holdfast_acquire", name, owner, hour, 0, "", "", true, true)
	}
	renew := "SELECT said FROM " + invocation("holdfast_renew", name, waiter, hour, 0)
	breakLease := "SELECT holdfast_break(name, token) FROM holdfast WHERE name = " + literal(name)
	i.expect(t, when, []exchange{
		{acquire(holder), "granted"},
		{acquire(waiter), "held"},
		{"SELECT " + invocation("holdfast_release", name, holder, true, 0, ""), "released"},
		{"SELECT called FROM " + invocation("holdfast_called", []string{name}, []string{waiter}), waiter + "0"},
		{acquire(holder), "gone"},
		{acquire(waiter), "granted"},
		{renew, "renewed"},
		{breakLease, "broken"},
		{breakLease, "gone"},
		{renew, "forced"},
	})
}

// usePermits has the program's role go through the functions for permits.
func (i *installation) usePermits(t *testing.T) {
	t.Helper()
	const name = "shared"
	holder, waiter := ownerNumber(1), ownerNumber(2)
	acquire := func(owner string) string {
		return "SELECT said FROM " + invocation("holdfast_request", name, owner, hour, 0, "", "", true, true, 1)
	}
	i.expect(t, "after the migration", []exchange{
		{acquire(holder), "granted"},
		{acquire(waiter), "held"},
		{"SELECT said FROM " + invocation("holdfast_renew_permit", name, holder, hour), "renewed"},
		{"SELECT " + invocation("holdfast_release_permit", name, holder, true), "released"},
		{acquire(waiter), "granted"},
		{"SELECT holdfast_break('shared', token) FROM holdfast WHERE name = " + literal(name+"{permit}"+waiter), "broken"},
	})
}

type exchange struct{ request, reply string }

func (i *installation) expect(t *testing.T, when string, exchanges []exchange) {
	t.Helper()
	for _, e := range exchanges {
		reply, err := i.app.try(e.request)
		require.NoError(t, err, "%s\n%s", e.request, when)
		require.Equal(t, []string{e.reply}, reply, "%s\n%s", e.request, when)
	}
}

// rights returns the owner and the grants of each function in a schema.
func (i *installation) rights(schema string) map[string]string {
	rights := map[string]string{}
	for _, line := range i.admin.run(`SELECT concat_ws(' ', proname, proowner::regrole,
			ARRAY(SELECT unnest(coalesce(proacl, acldefault('f', proowner)))::text ORDER BY 1))
		FROM pg_proc WHERE pronamespace = ` + literal(schema) + `::regnamespace`) {
		function, granted, _ := strings.Cut(line, " ")
		rights[function] = granted
	}
	return rights
}

// statementsOf splits a migration as psql does, which commits each statement by itself.
func statementsOf(migration string) []string {
	var statements []string
	pending := ""
	for line := range strings.Lines(migration) {
		pending += line
		isInBody := strings.Count(pending, "$$")%2 == 1
		if !isInBody && strings.HasSuffix(line, ";\n") && !strings.HasPrefix(line, "--") {
			statements, pending = append(statements, pending), ""
		}
	}
	return statements
}

// forEachMigration runs test for each policy, with today's schema as psql sends it and as InSchema wraps it.
func forEachMigration(t *testing.T, commit string, test func(t *testing.T, i *installation, statements []string)) {
	t.Helper()
	install := installer(t)
	migrations := map[string][]string{
		"statement by statement": statementsOf(pgstore.Schema()),
		"with InSchema":          {sqltest.PostgresStore(t, "", pgstore.InSchema("locks")).Schema()},
	}
	require.Greater(t, len(migrations["statement by statement"]), 30)
	for policyName, policy := range policies {
		for way, statements := range migrations {
			t.Run(policyName+"/"+way, func(t *testing.T) { test(t, install(t, commit, policy), statements) })
		}
	}
}

// migrate checks the locks after each statement.
func (i *installation) migrate(t *testing.T, role string, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		i.admin.run("SET LOCAL ROLE " + role + ";" + statement)
		i.useLocks(t, fmt.Sprintf("after: %.1000s", statement))
	}
}

func TestAMigrationLocksNobodyOut(t *testing.T) {
	forEachMigration(t, release, func(t *testing.T, i *installation, statements []string) {
		usual := i.rights("locks")["holdfast_now"]
		i.migrate(t, "postgres", statements...)
		i.usePermits(t)
		for function, rights := range i.rights("locks") {
			assert.Equal(t, usual, rights, function)
		}
		// The usual role can still migrate, although a superuser has created the new functions.
		i.migrate(t, "migrator", pgstore.Schema(), schemaOf(t, release), schemaOf(t, firstRelease), pgstore.Schema())
	})
}

func TestAMigrationFromTheFirstReleaseLocksNobodyOut(t *testing.T) {
	forEachMigration(t, firstRelease, func(t *testing.T, i *installation, statements []string) {
		i.migrate(t, "migrator", statements...)
		i.usePermits(t)
	})
}

func TestAMigrationGrantsNoMoreThanIsNeeded(t *testing.T) {
	const policy = revokeExisting + revokeByDefault + `
		GRANT EXECUTE ON FUNCTION holdfast_now, holdfast_acquire TO "The App";
		GRANT EXECUTE ON FUNCTION holdfast_now, holdfast_break TO operator;
		CREATE FUNCTION holdfast_unlock_all() RETURNS void SECURITY DEFINER LANGUAGE sql AS 'DELETE FROM holdfast'`
	install := installer(t)
	// migrate has a second installation, which is open to all, further along its search_path.
	migrate := func(t *testing.T, i *installation) (before, after map[string]string) {
		i.admin.run("SET LOCAL search_path = public;" + pgstore.Schema() + "; GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO PUBLIC")
		before, otherSchema := i.rights("locks"), i.rights("public")
		i.admin.run("SET LOCAL search_path = locks, public;" + pgstore.Schema())
		assert.Equal(t, otherSchema, i.rights("public"))
		return before, i.rights("locks")
	}

	t.Run("from "+release, func(t *testing.T) {
		before, after := migrate(t, install(t, release, policy))
		assert.Subset(t, after, before)
		assert.Equal(t, before["holdfast_now"], after["holdfast_entry_owner"])
	})
	t.Run("from "+firstRelease, func(t *testing.T) {
		before, after := migrate(t, install(t, firstRelease, policy))
		assert.Subset(t, after, before)
		assert.Contains(t, after["holdfast_request"], "The App")
		assert.NotContains(t, after["holdfast_request"], "operator")
		assert.Contains(t, after["holdfast_break_permit"], "operator")
		assert.NotContains(t, after["holdfast_break_permit"], "The App")
	})
	t.Run("after a rollback to "+firstRelease, func(t *testing.T) {
		i := install(t, release, "REVOKE EXECUTE ON FUNCTION holdfast_save, holdfast_acquire FROM PUBLIC")
		i.admin.run(schemaOf(t, firstRelease))
		before, after := migrate(t, i)
		assert.Subset(t, after, before)
	})
}

// psql goes on after an error, so a role that cannot replace the old functions still creates the new ones.
func TestASuperuserRepairsAMigrationByTheWrongRole(t *testing.T) {
	i := installer(t)(t, release, policies["revoked from each"])
	i.admin.run("GRANT CREATE ON SCHEMA locks TO operator")
	for _, statement := range statementsOf(pgstore.Schema()) {
		_, _ = i.admin.try("SET LOCAL ROLE operator;" + statement)
	}
	i.useLocks(t, "after the mistake")
	i.migrate(t, "postgres", pgstore.Schema())
	i.migrate(t, "migrator", pgstore.Schema())
}

// A member of the owner's role may replace its functions, but can give it new ones only if the owner may create them.
func TestAMigrationSucceedsIfItCannotChangeAnOwner(t *testing.T) {
	i := installer(t)(t, release, policies["revoked by default too"])
	i.admin.run("REVOKE CREATE ON SCHEMA locks FROM migrator; GRANT CREATE ON SCHEMA locks TO operator; GRANT migrator TO operator")
	i.admin.run("SET LOCAL ROLE operator;" + pgstore.Schema())
	i.useLocks(t, "after the migration")
	assert.Regexp(t, "^operator ", i.rights("locks")["holdfast_entry_owner"])
}

// An administrator may have granted a role only the functions that its requests needed. So today's text must need no
// released function where the released text could do without it.
func TestARequestNeedsNoFurtherFunctionOfTheRelease(t *testing.T) {
	g := newGame(newPair(t))
	g.skipsDenied = true
	g.everywhere("GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast, holdfast_saved TO PUBLIC")
	g.released.caller.run("CREATE ROLE app")
	for _, function := range g.released.observer.run("SELECT proname FROM pg_proc WHERE pronamespace = 'public'::regnamespace ORDER BY 1") {
		g.everywhere("REVOKE EXECUTE ON FUNCTION " + function + " FROM PUBLIC")
		g.playRound("SET LOCAL ROLE app")
		g.everywhere("GRANT EXECUTE ON FUNCTION " + function + " TO PUBLIC")
	}
	assert.Greater(t, g.denied, 100, "requests that were refused for a missing right")
}
