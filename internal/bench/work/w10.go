package work

import (
	"database/sql"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/contest"
	"github.com/holdfast-go/holdfast/internal/bench/place"
	"github.com/holdfast-go/holdfast/internal/testenv/mysqlserver"
	"github.com/holdfast-go/holdfast/internal/testenv/proc"
)

// W10 is like W7, on a MySQL with its default settings: each commit is flushed to disk.
func W10(r *Run, l Load) error {
	return r.onMySQL("w10", func() error { return r.elsewhere("w10", l) })
}

// W11 is like W4, on the server and with the contestants of W10.
func W11(r *Run, l Load) error {
	return r.onMySQL("w11", func() error {
		db, err := sql.Open("mysql", r.mysql)
		if err != nil {
			return err
		}
		defer db.Close()
		for _, shape := range l.Shapes {
			for rep := range r.reps(shape, l) {
				for _, c := range turn(r.of("w11", shape), rep) {
					m, err := r.w11(db, c, shape, shape.dur(l))
					r.record("w11", shape, c.Name, rep, m, err)
				}
			}
		}
		return nil
	})
}

func (r *Run) w11(db *sql.DB, c contest.Contestant, shape Shape, dur time.Duration) (Metrics, error) {
	var statements [2]float64
	var errs [2]error
	count := func(i int) func() {
		return func() { errs[i] = db.QueryRow("SHOW GLOBAL STATUS LIKE 'Questions'").Scan(new(string), &statements[i]) }
	}
	m, err := r.inProcesses(c, shape, dur, count(0), count(1))
	if err := errors.Join(err, errs[0], errs[1]); err != nil {
		return nil, err
	}
	m["statements/acq"] = (statements[1] - statements[0]) / (m["acquisitions/s"] * dur.Seconds())
	return m, nil
}

func (r *Run) onMySQL(workload string, measure func() error) error {
	if len(r.of(workload, Shape{})) == 0 {
		return nil
	}
	db, err := mysqlserver.Start(mysqlserver.MySQL)
	switch {
	case errors.Is(err, proc.ErrMissing):
		r.Log("%s is left out: %v", workload, err)
		return nil
	case err != nil:
		return err
	}
	defer db.Close()
	if err := place.Server(db.Pid()); err != nil {
		return err
	}
	r.mysql = db.DSN()
	return measure()
}
