package main

import (
	"database/sql"

	_ "github.com/go-sql-driver/mysql"

	"github.com/holdfast-go/holdfast/guard/mysqlstore"
)

func (r *replica) openMySQL(dsn string) (err error) {
	if r.db, err = sql.Open("mysql", dsn+"?multiStatements=true"); err == nil {
		r.store, err = mysqlstore.Open("mysql", dsn)
	}
	r.schema = mysqlstore.Migration()
	return err
}
