// Package backend is the example of docs/writing-a-store.md: a [casstore.Backend] on one PostgreSQL table.
// A program that has PostgreSQL should use pgstore.
package backend

import (
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"time"

	"github.com/holdfast-go/holdfast/guard/casstore"
)

// Schema creates the table.
const Schema = `CREATE TABLE locks (key text PRIMARY KEY, version text NOT NULL, data bytea NOT NULL)`

// Table keeps each item in a row.
type Table struct{ DB *sql.DB }

// Get returns a zero item for an absent key.
func (t Table) Get(ctx context.Context, key string) (item casstore.Item, err error) {
	err = t.DB.QueryRowContext(ctx, `SELECT version, data FROM locks WHERE key = $1`, key).Scan(&item.Version, &item.Data)
	if errors.Is(err, sql.ErrNoRows) {
		return casstore.Item{}, nil
	}
	return item, err
}

// Put makes random versions, because a counter would start again after a deletion.
func (t Table) Put(ctx context.Context, item casstore.Item) (version string, err error) {
	query, args := `INSERT INTO locks VALUES ($1, $2, $3) ON CONFLICT DO NOTHING`, []any{item.Key, rand.Text(), item.Data}
	if item.Version != "" {
		query, args = `UPDATE locks SET version = $2, data = $3 WHERE key = $1 AND version = $4`, append(args, item.Version)
	}
	err = t.DB.QueryRowContext(ctx, query+` RETURNING version`, args...).Scan(&version)
	if errors.Is(err, sql.ErrNoRows) { // Another write came first.
		return "", nil
	}
	return version, err
}

// Delete leaves a newer version alone.
func (t Table) Delete(ctx context.Context, item casstore.Item) error {
	_, err := t.DB.ExecContext(ctx, `DELETE FROM locks WHERE key = $1 AND version = $2`, item.Key, item.Version)
	return err
}

// List uses the last key of a page as the cursor, so the last page is empty.
func (t Table) List(ctx context.Context, cursor string) (items []casstore.Item, next string, err error) {
	rows, err := t.DB.QueryContext(ctx, `SELECT key, version, data FROM locks WHERE key > $1 ORDER BY key LIMIT 100`, cursor)
	if err != nil {
		return nil, "", err
	}
	defer rows.Close()
	for rows.Next() {
		var item casstore.Item
		if err := rows.Scan(&item.Key, &item.Version, &item.Data); err != nil {
			return nil, "", err
		}
		items, next = append(items, item), item.Key
	}
	return items, next, rows.Err()
}

// Now reads the server's clock.
func (t Table) Now(ctx context.Context) (now time.Time, err error) {
	err = t.DB.QueryRowContext(ctx, `SELECT clock_timestamp()`).Scan(&now)
	return now, err
}
