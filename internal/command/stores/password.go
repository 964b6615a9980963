package stores

import (
	"context"
	"crypto/rand"
	"database/sql"
	"database/sql/driver"
	"os"
	"sync"
)

// Password may be rotated in its file. The file is read again only after a refusal, because it
// may have the new password long before the server does.
type Password struct {
	path string // empty if the password is not from a file

	mu   sync.Mutex
	text string
}

func (p *Password) current() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.text
}

// reload keeps the password if its file is a pipe, has gone, or is being written.
func (p *Password) reload() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if info, err := os.Stat(p.path); err == nil && info.Mode().IsRegular() {
		if lines, _ := readLines(p.path); len(lines) == 1 {
			p.text = lines[0]
		}
	}
	return p.text
}

// Login calls try with the password, and once more if that is refused and the file has another.
func (p *Password) Login(try func(password string) error, refused func(error) bool) error {
	used := p.current()
	err := try(used)
	if refused(err) && p.reload() != used {
		return try(p.current())
	}
	return err
}

// sqlDriver logs in with a Password, and ignores the DSN.
type sqlDriver struct {
	password *Password
	connect  func(ctx context.Context, password string) (driver.Conn, error)
	refused  func(error) bool
}

// register returns the name for sql.Open. Unlike with a connector, a store then knows that all
// errors are the database's.
func (d *sqlDriver) register() string {
	name := rand.Text()
	sql.Register(name, d)
	return name
}

func (d *sqlDriver) Connect(ctx context.Context) (conn driver.Conn, err error) {
	err = d.password.Login(func(password string) error {
		conn, err = d.connect(ctx, password)
		return err
	}, d.refused)
	return conn, err
}

func (d *sqlDriver) Driver() driver.Driver                          { return d }
func (d *sqlDriver) Open(string) (driver.Conn, error)               { return d.Connect(context.Background()) }
func (d *sqlDriver) OpenConnector(string) (driver.Connector, error) { return d, nil }
