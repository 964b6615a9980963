package lottery

import (
	"context"
	"errors"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

const recovers = 20 * time.Second

// crash kills a process of the server. The others end at once, what was not flushed is
// lost, and the server starts again.
func (s *postgresServer) crash() error {
	var pid int
	var before, now time.Time
	if err := s.admin.QueryRow("SELECT pg_backend_pid(), stats_reset FROM pg_stat_wal").Scan(&pid, &before); err != nil {
		return err
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		return err
	}
	for limit := time.Now().Add(recovers); ; time.Sleep(5 * time.Millisecond) {
		err := s.admin.QueryRow("SELECT stats_reset FROM pg_stat_wal").Scan(&now) // a crash loses the statistics
		if err == nil && now.After(before) {
			return nil
		}
		if time.Now().After(limit) {
			return errors.Join(errors.New("lottery: PostgreSQL does not recover"), err)
		}
	}
}

// freeze stops all processes of the server for a time.
func (s *postgresServer) freeze(lasts time.Duration) error {
	conn, err := s.admin.Conn(context.Background()) // no new one can be had from the first signal on
	if err != nil {
		return err
	}
	defer conn.Close()
	ask := func(query string) (pids []string, err error) {
		var answer string
		err = conn.QueryRowContext(context.Background(), query).Scan(&answer)
		return strings.Fields(answer), err
	}
	var frozen []*os.Process
	defer func() {
		for _, p := range frozen {
			_ = p.Signal(syscall.SIGCONT)
		}
	}()
	for _, query := range []string{
		`SELECT split_part(pg_read_file('postmaster.pid'), E'\n', 1)`, // it starts all others
		`SELECT string_agg(pid::text, ' ') FROM pg_stat_activity`,
	} {
		pids, err := ask(query)
		if err != nil {
			return err
		}
		for _, text := range pids {
			pid, err := strconv.Atoi(text)
			if err != nil {
				return err
			}
			p := &os.Process{Pid: pid}
			frozen = append(frozen, p)
			done, err := proc.Reap(p)
			if err != nil {
				return err
			}
			defer done()
			_ = p.Signal(syscall.SIGSTOP) // it may have ended
		}
	}
	time.Sleep(lasts)
	return nil
}
