//go:build unix

package app_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/holdfast-go/holdfast/internal/command/cli"
	"github.com/holdfast-go/holdfast/internal/command/clitest"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

// typedLine runs holdfast with the words of line, and returns all output and the exit code.
func typedLine(t *testing.T, line string) (string, int) {
	t.Helper()
	cmd := clitest.Command(strings.Fields(line)...)
	out, err := cmd.CombinedOutput()
	require.NotNil(t, cmd.ProcessState, err)
	return string(out), cmd.ProcessState.ExitCode()
}

func TestTypedInput(t *testing.T) {
	t.Parallel()
	addr := redistest.Start(t).Addr()
	store := " --store redis://" + addr

	t.Run("JSON keeps the name of a free lock", func(t *testing.T) {
		for _, name := range []string{"report:daily@02:30", "img:v1@sha256:0123", "reset-password=42"} {
			out, _ := typedLine(t, "show --json"+store+" "+name)
			assert.Contains(t, out, `"name":"`+name+`"`)
		}
	})
	t.Run("an empty prefix is reported", func(t *testing.T) {
		out, _ := typedLine(t, "run"+store+" --prefix= x -- true")
		assert.Contains(t, out, "--prefix")
	})
	t.Run("an empty schema is refused", func(t *testing.T) {
		_, code := typedLine(t, "schema --schema=")
		assert.Equal(t, cli.Usage, code)
	})
	t.Run("an empty or contradictory database is reported", func(t *testing.T) {
		for _, rest := range []string{"?db=", "/1?db=2"} {
			out, _ := typedLine(t, "run"+store+rest+" x -- true")
			assert.NotEmpty(t, out, rest)
		}
	})
	t.Run("the same server twice is refused", func(t *testing.T) {
		out, code := typedLine(t, "run"+store+store+" x -- true")
		assert.Equal(t, cli.Usage, code, out)
	})
	t.Run("the flag --redis runs nothing, and gets our spelling", func(t *testing.T) {
		out, code := typedLine(t, "run --redis "+addr+" x -- true")
		assert.Equal(t, cli.Usage, code, out)
		assert.Contains(t, out, "use the URL of --store")
	})
	t.Run("an address with a port does not become a listed name", func(t *testing.T) {
		typedLine(t, "once --every 1h"+store+" :hush@"+addr+" -- true")
		out, code := typedLine(t, "ls"+store)
		require.Equal(t, cli.OK, code, out)
		assert.NotContains(t, out, "hush")
	})
	t.Run("an assignment in place of the program is masked", func(t *testing.T) {
		out, _ := typedLine(t, "run"+store+" x -- REDISCLI_AUTH=hush true")
		assert.NotContains(t, out, "hush")
	})
	t.Run("the flag of another client gets our spelling", func(t *testing.T) {
		for flag, ours := range map[string]string{"--ssl-ca=ca.pem": "--cacert", "--tls": "rediss://", "-phush": "--password-file", "-u": "the URL of --store"} {
			out, _ := typedLine(t, "ls"+store+" "+flag)
			assert.Contains(t, out, "; use "+ours)
			assert.NotContains(t, out, "hush")
		}
	})
	t.Run("the advice for a flag about TLS follows its value", func(t *testing.T) {
		for flag, ours := range map[string]string{
			"--insecure": "skip_verify=true", "--insecure=false": "verify-full", "--ssl-cert-reqs required": "verify-full",
			"--ssl-verify-server-cert": "verify-full", "--ssl-mode=VERIFY_IDENTITY": "verify-full",
		} {
			out, _ := typedLine(t, "ls"+store+" "+flag)
			assert.Contains(t, out, ours, flag)
		}
	})
	t.Run("an ignored variable is named", func(t *testing.T) {
		for variable := range strings.FieldsSeq("HOLDFAST_PASSWORD_FILE HOLDFAST_SENTINEL_PASSWORD_FILE HOLDFAST_CACERT HOLDFAST_CERT " +
			"HOLDFAST_KEY HOLDFAST_PASSWORD HOLDFAST_SCHEMA REDISCLI_AUTH") {
			cmd := clitest.Command("ls", "--store", addr)
			cmd.Env = append(cmd.Env, variable+"=hush")
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
			assert.Contains(t, string(out), variable+" is ignored")
			assert.NotContains(t, string(out), "hush")
		}
	})
	t.Run("HOLDFAST_PREFIX is read as --prefix is", func(t *testing.T) {
		cmd := clitest.Command("once", "--every=1d", "--store", addr, "prefixed", "--", "true")
		cmd.Env = append(cmd.Env, `HOLDFAST_PREFIX="p:"`)
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		assert.Contains(t, string(out), "count as part of it")
		shown, _ := typedLine(t, `show --prefix "p:" prefixed`+store)
		assert.Contains(t, shown, "cool-down")

		cmd = clitest.Command("ls", "--store", addr)
		cmd.Env = append(cmd.Env, "HOLDFAST_PREFIX=redis://u:hush@"+addr)
		out, _ = cmd.CombinedOutput()
		assert.Equal(t, cli.Usage, cmd.ProcessState.ExitCode())
		assert.NotContains(t, string(out), "hush")
	})
	t.Run("the refusal of a doubtful zone does not depend on the season", func(t *testing.T) {
		for zone, code := range map[string]int{"Europe/London": cli.Usage, "Atlantic/Azores": cli.Usage, "Africa/Abidjan": cli.OK} {
			cmd := clitest.Command("job", "--once", "--store", addr, "--cron", "@daily", "zoned", "--", "true")
			cmd.Env = append(cmd.Env, "TZ="+zone)
			out, _ := cmd.CombinedOutput()
			assert.Equal(t, code, cmd.ProcessState.ExitCode(), "%s: %s", zone, out)
		}
	})
	t.Run("a warning appears once", func(t *testing.T) {
		out, _ := typedLine(t, "ls"+store+"?db=1&db=2")
		assert.Equal(t, 1, strings.Count(out, "more than once"), out)
	})
	t.Run("files are completed after an equals sign", func(t *testing.T) {
		out, _ := typedLine(t, "__complete run --password-file =") // Bash makes "=" a word.
		assert.Equal(t, ":files", strings.TrimSpace(out))
	})
}
