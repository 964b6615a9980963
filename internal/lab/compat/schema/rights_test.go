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
	for _, step := range [][2]string{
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
	} {
		reply, err := i.app.try(step[0])
		require.NoError(t, err, "%s\n%s", step[0], when)
		require.Equal(t, []string{step[1]}, reply, "%s\n%s", step[0], when)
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

func TestAMigrationLocksNobodyOut(t *testing.T) {
	install := installer(t)
	inSchema := sqltest.PostgresStore(t, "", pgstore.InSchema("locks")).Schema()
	migrations := map[string][]string{"statement by statement": statementsOf(pgstore.Schema()), "with InSchema": {inSchema}}
	require.Greater(t, len(migrations["statement by statement"]), 30)

	for _, commit := range []string{release, firstRelease} {
		for policyName, policy := range policies {
			for way, statements := range migrations {
				t.Run(commit+"/"+policyName+"/"+way, func(t *testing.T) {
					i := install(t, commit, policy)
					usual := i.rights("locks")["holdfast_now"]
					for _, statement := range statements { // A superuser runs this migration, and not the usual role.
						i.admin.run(statement)
						i.useLocks(t, fmt.Sprintf("after: %.1000s", statement))
					}
					for function, rights := range i.rights("locks") {
						assert.Equal(t, usual, rights, function)
					}

					for _, next := range []string{pgstore.Schema(), schemaOf(t, commit), pgstore.Schema()} {
						i.admin.run("SET LOCAL ROLE migrator;" + next)
						i.useLocks(t, "after a further migration")
					}
				})
			}
		}
	}
}

func TestAMigrationChangesNoRightsOnExistingFunctions(t *testing.T) {
	const policy = revokeExisting + revokeByDefault + `
		GRANT EXECUTE ON FUNCTION holdfast_now, holdfast_acquire TO "The App";
		GRANT EXECUTE ON FUNCTION holdfast_now, holdfast_break TO operator;
		CREATE FUNCTION holdfast_unlock_all() RETURNS void SECURITY DEFINER LANGUAGE sql AS 'DELETE FROM holdfast'`
	install := installer(t)
	for _, commit := range []string{release, firstRelease} {
		t.Run(commit, func(t *testing.T) {
			i := install(t, commit, policy)
			i.admin.run("SET LOCAL search_path = public;" + pgstore.Schema() + "; GRANT EXECUTE ON ALL FUNCTIONS IN SCHEMA public TO PUBLIC")
			before, otherSchema := i.rights("locks"), i.rights("public")
			i.admin.run("SET LOCAL search_path = locks, public;" + pgstore.Schema())

			after := i.rights("locks")
			assert.Subset(t, after, before)
			assert.Equal(t, otherSchema, i.rights("public"))
			assert.Equal(t, before["holdfast_now"], after["holdfast_entry_owner"])
			if commit == firstRelease {
				assert.Equal(t, before["holdfast_acquire"], after["holdfast_request"])
				assert.Equal(t, before["holdfast_break"], after["holdfast_break_permit"])
			}
		})
	}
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
