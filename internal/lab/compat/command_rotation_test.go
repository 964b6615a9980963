package compat_test

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/guard/pgstore"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/postgres"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

// setPassword gives the user app a password, and ends its sessions.
type setPassword func(password string)

func redisPassword(t *testing.T, servers ...*redistest.Server) setPassword {
	return func(password string) {
		for _, s := range servers {
			require.NoError(t, s.Client(t).Do(t.Context(), "ACL", "SETUSER", "app", "on", "resetpass", ">"+password, "~*", "&*", "+@all").Err())
		}
		for _, s := range servers {
			require.NoError(t, s.Client(t).Do(t.Context(), "CLIENT", "KILL", "USER", "app").Err())
		}
	}
}

// rotatingStores start servers, and return the command's flags for them. $F is the password's file.
var rotatingStores = map[string]func(*testing.T) (string, setPassword){
	"redis": func(t *testing.T) (string, setPassword) {
		s := redistest.Start(t)
		return "app@" + s.Addr() + "/1", redisPassword(t, s)
	},
	"cluster": func(t *testing.T) (string, setPassword) {
		c := redistest.Cluster(t)
		return "app@" + c[0].Addr(), redisPassword(t, c...)
	},
	"sentinel": func(t *testing.T) (string, setPassword) {
		w := redistest.Sentinel(t, 0, 60_000)
		return "'app@" + w.Sentinels[0].Addr() + "?master_name=holdfast&username=app' --sentinel-password-file $F", redisPassword(t, append(w.Sentinels, w.Servers...)...)
	},
	"redlock": func(t *testing.T) (string, setPassword) {
		nodes, urls := redistest.NodesWithClock(t, 3, -2*time.Minute), []string{}
		for _, node := range nodes {
			node.SetClock(0)
			urls = append(urls, "redis://app@"+node.Addr())
		}
		return strings.Join(urls, ","), redisPassword(t, nodes...)
	},
	"postgres": func(t *testing.T) (string, setPassword) {
		spec := postgres.Spec(postgres.NoSync)
		initialize := spec.Setup
		spec.Setup = func(s *proc.Server) error {
			if err := initialize(s); err != nil {
				return err
			}
			return os.WriteFile(s.Dir+"/data/pg_hba.conf", []byte("host all postgres all trust\nhost all app all scram-sha-256\n"), 0o600)
		}
		url := postgres.DSN(proc.Use(t, spec))
		sqltest.Open(t, "pgx", url, pgstore.Schema(), "CREATE ROLE app LOGIN SUPERUSER")
		return strings.Replace(url, "postgres@", "app@", 1), func(password string) {
			sqltest.Open(t, "pgx", url, "ALTER ROLE app PASSWORD '"+password+"'", "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'app'")
		}
	},
	"mysql": func(t *testing.T) (string, setPassword) {
		s := mysqlserver.Use(t, mysqlserver.MariaDB, mysqlserver.NoSync)
		sqltest.Open(t, "mysql", s.DSN(), mysqlstore.Schema(), "CREATE USER app", "GRANT ALL ON holdfast TO app")
		return "mysql://app@" + s.Addr() + "/" + mysqlserver.Database, func(password string) {
			sqltest.Open(t, "mysql", s.DSN(), "ALTER USER app IDENTIFIED BY '"+password+"'", "KILL USER app")
		}
	},
	"etcd": func(t *testing.T) (string, setPassword) {
		url := startEtcd(t).address
		root, err := clientv3.New(clientv3.Config{Endpoints: []string{url}, Username: "root", Password: "root"})
		require.NoError(t, err)
		t.Cleanup(func() { root.Close() })
		_, err = root.RoleAdd(t.Context(), "root")
		require.NoError(t, err)
		for _, user := range []string{"root", "app"} {
			_, err = root.UserAdd(t.Context(), user, "root")
			require.NoError(t, err)
			_, err = root.UserGrantRole(t.Context(), user, "root")
			require.NoError(t, err)
		}
		_, err = root.AuthEnable(t.Context())
		require.NoError(t, err)
		return strings.Replace(url, "http://", "etcd://app@", 1), func(password string) {
			_, err := root.UserChangePassword(t.Context(), "app", password) // This revokes the user's tokens.
			require.NoError(t, err)
		}
	},
}

func TestJobOutlastsARotationOfItsPasswordFile(t *testing.T) {
	env := newOperator(t).env
	for kind, start := range rotatingStores {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			flags, setOnServer := start(t)
			file := fileWith(t, "first\n")
			setOnServer("first")
			job := exec.Command("bash", "-c", "exec holdfast job --cron '@every 200ms' --ttl 2s --password-file $F --store "+flags+" a -- printenv HOLDFAST_DUE")
			out, w, err := os.Pipe()
			require.NoError(t, err)
			defer out.Close()
			job.Env, job.Stdout, job.Stderr = append([]string{"F=" + file}, env...), w, t.Output()
			require.NoError(t, job.Start())
			w.Close()
			defer func() { job.Process.Signal(syscall.SIGTERM); job.Wait() }()
			dueTimes := bufio.NewScanner(out)
			runsAgain := func(when string) {
				now := time.Now()
				require.NoError(t, out.SetReadDeadline(now.Add(timeout)))
				for due := now; !due.After(now); {
					require.True(t, dueTimes.Scan(), "no run %s", when)
					due, err = time.Parse(time.RFC3339Nano, dueTimes.Text())
					require.NoError(t, err)
				}
			}
			runsAgain("at the start")
			require.NoError(t, os.WriteFile(file, []byte("second\n"), 0o600))
			setOnServer("first")
			runsAgain("while only the file has the new password")
			setOnServer("second")
			runsAgain("after the rotation")
		})
	}
}
