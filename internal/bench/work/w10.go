package work

import (
	"errors"

	"github.com/holdfast-go/holdfast/internal/bench/place"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// W10 is like W7, on a MySQL with its default settings: each commit is flushed to disk.
func W10(r *Run, l Load) error {
	db, err := mysqlserver.Start(mysqlserver.MySQL)
	switch {
	case errors.Is(err, proc.ErrMissing):
		r.Log("w10 is left out: %v", err)
		return nil
	case err != nil:
		return err
	}
	defer db.Close()
	if err := place.Server(db.Pid()); err != nil {
		return err
	}
	r.mysql = db.DSN()
	return r.elsewhere("w10", l)
}
