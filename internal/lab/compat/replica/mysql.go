//go:build !cf3c786 && !a32893e

package main

import (
	"database/sql"

	_ "github.com/go-sql-driver/mysql"

	"github.com/holdfast-go/holdfast/guard/mysqlstore"
)

func init() { newerStores["mysql"] = (*replica).openMySQL } //nolint:gochecknoinits // The build constraint decides whether the store exists.

// mysqlSchema is replaced in the releases that have a migration.
var mysqlSchema = mysqlstore.Schema

func (r *replica) openMySQL(dsn string) (err error) {
	if r.db, err = sql.Open("mysql", dsn+"?multiStatements=true"); err == nil {
		r.store, err = mysqlstore.Open("mysql", dsn)
	}
	r.schema = mysqlSchema()
	return err
}
