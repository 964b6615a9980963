package lottery

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // the driver "mysql"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
	"github.com/holdfast-go/holdfast/internal/lab/faults/draw"
	"github.com/holdfast-go/holdfast/internal/lab/faults/tb"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/sqltest"
)

var flavors = map[Ground]mysqlserver.Flavor{MySQL: mysqlserver.MySQL, MariaDB: mysqlserver.MariaDB}

// mysqlSession draws the parameters of a DSN.
func mysqlSession(r *rand.Rand, on Ground) Session {
	isolation := "transaction_isolation="
	if on == MariaDB { // It has MySQL's name for this only since 11.1.
		isolation = "tx_isolation="
	}
	return Session{Options: slices.DeleteFunc([]string{
		draw.Pick(r, "", "", isolation+"'READ-COMMITTED'", isolation+"'SERIALIZABLE'"),
		draw.Pick(r, "", "", "time_zone='-08:00'"),
		draw.Pick(r, "", "", "clientFoundRows=true"),
		draw.Pick(r, "", "", "sql_mode='ANSI'", "charset=latin1"),
	}, func(option string) bool { return option == "" })}
}

// mysqlServer serves all plays of a process, one after the other.
type mysqlServer struct {
	*mysqlserver.Server

	plays int
}

func startMySQL(t *testing.T, on Ground) *mysqlServer {
	return &mysqlServer{Server: mysqlserver.Use(t, flavors[on], "--performance-schema=OFF")} // It restarts faster without.
}

// begin gives a play its own database, which no late request of an earlier play can reach.
func (s *mysqlServer) begin(t *tb.T, _ *Play) ground {
	s.plays++
	m := &mysql{tb: t, faults: faultsOf(s), address: s.Addr(), database: fmt.Sprint("play", s.plays)}
	m.admin = sqltest.Open(t, "mysql", s.DSN()+"?multiStatements=true", "CREATE DATABASE "+m.database)
	m.admin.SetMaxIdleConns(0) // Each use starts a new session.
	if err := m.exec(mysqlstore.Schema()); err != nil {
		t.Fatal(err)
	}
	m.faults[Killed] = instant(m.killConnections)
	m.faults[Migration] = instant(func() error { return m.exec(mysqlstore.Migration()) })
	m.faults[OldSnapshot] = lasting(func(lasts time.Duration) error {
		return m.exec(fmt.Sprintf("BEGIN; SELECT COUNT(*) FROM holdfast; DO SLEEP(%f); ROLLBACK", lasts.Seconds()))
	})
	return m
}

// mysql is the ground of one play on MySQL or MariaDB.
type mysql struct {
	remote

	address, database string
	admin             *sql.DB
}

func (m *mysql) open(_ int, s Settings) (guard.Store, func(context.Context), error) {
	return m.opened(sqltest.MySQLStore(m.tb, fmt.Sprintf("%s:%s@tcp(%s)/%s?%s",
		mysqlserver.User, mysqlserver.Password, m.link(m.address), m.database, strings.Join(s.Session.Options, "&"))))
}

// exec runs statements in the play's database.
func (m *mysql) exec(statements string) error {
	_, err := m.admin.Exec("USE " + m.database + "; " + statements)
	return err
}

func (m *mysql) killConnections() error {
	var ids sql.NullString
	err := m.admin.QueryRow("SELECT GROUP_CONCAT(id SEPARATOR ' ') FROM information_schema.processlist WHERE db = ?", m.database).Scan(&ids)
	for id := range strings.FieldsSeq(ids.String) {
		err = errors.Join(err, m.exec("KILL CONNECTION "+id))
	}
	return err
}
