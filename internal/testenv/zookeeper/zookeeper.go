// Package zookeeper gives tests a real ZooKeeper: Debian's, or the one whose jars the environment variable
// HOLDFAST_ZOOKEEPER_CLASSPATH names. It needs no client library.
package zookeeper

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

const (
	debianJar  = "/usr/share/java/zookeeper.jar"
	debianPath = debianJar + ":/usr/share/java/slf4j-simple.jar"
	advice     = "run .ci/setup zookeeper"
)

func classPath() string { return cmp.Or(os.Getenv("HOLDFAST_ZOOKEEPER_CLASSPATH"), debianPath) }

// Program is the Java runtime, if ZooKeeper is installed too.
func Program() (string, error) {
	if _, err := os.Stat(debianJar); err != nil && classPath() == debianPath {
		return "", fmt.Errorf("ZooKeeper is %w; %s", proc.ErrMissing, advice)
	}
	return proc.Find("java", advice)()
}

// Spec describes a single server, which is ready once it serves clients. It syncs each write to disk, and
// allows sessions of 1 s to a minute. The settings are further lines of zoo.cfg.
func Spec(settings ...string) proc.Spec {
	spec, address := member(0, settings), ""
	setup := spec.Setup
	spec.Setup = func(s *proc.Server) error { address = s.Addr(); return setup(s) }
	spec.Probe = func() error {
		if Mode(address) == "" {
			return errors.New("it does not serve yet")
		}
		return nil
	}
	return spec
}

// member describes a server that is ready once it listens.
func member(id int, settings []string) proc.Spec {
	return proc.Spec{
		Program: Program,
		Setup: func(s *proc.Server) error {
			config := fmt.Sprintf("dataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%d\nadmin.enableServer=false\nmaxClientCnxns=0\n"+
				"tickTime=500\ninitLimit=40\nsyncLimit=10\nmaxSessionTimeout=60000\npreAllocSize=4096\n%s\n", s.Dir, s.Port, strings.Join(settings, "\n"))
			return errors.Join(
				os.WriteFile(filepath.Join(s.Dir, "zoo.cfg"), []byte(config), 0o600),
				os.WriteFile(filepath.Join(s.Dir, "myid"), []byte(strconv.Itoa(id)), 0o600),
			)
		},
		Args: func(string, int) []string {
			return []string{ // The options make the runtime small and quick to start.
				"-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Dzookeeper.jmx.log4j.disable=true",
				"-cp", classPath(), "org.apache.zookeeper.server.quorum.QuorumPeerMain", "./zoo.cfg",
			}
		},
		Ready: "binding to port",
	}
}

// Mode returns standalone, leader, follower or read-only, or "" if the server does not serve clients.
func Mode(address string) string {
	conn, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return ""
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(2 * time.Second)) // A failure shows in the answer.
	_, _ = io.WriteString(conn, "srvr")
	answer, _ := io.ReadAll(conn)
	_, mode, _ := strings.Cut(string(answer), "Mode: ")
	mode, _, _ = strings.Cut(mode, "\n")
	return mode
}
