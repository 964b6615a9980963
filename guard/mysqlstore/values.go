package mysqlstore

import (
	"context"
	"database/sql"
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/holdfast-go/holdfast/guard/internal/safesql"
)

// This file keeps stored values out of the text of statements. Instrumentation such as otelsql wraps the driver, and by
// default records that text but not the arguments.

const (
	// placeholder stands for an argument in hexadecimal, which needs no escaping. The server gives an argument the
	// connection's character set, which may be UTF-16, so CONVERT turns it back into the ASCII that UNHEX reads.
	placeholder = `UNHEX(CONVERT(? USING ascii))`

	// plainDriver is the package of a connection that nothing has wrapped.
	plainDriver = "github.com/go-sql-driver/mysql"
)

// arguments are the parts of a statement that contain a stored value, in the order of their placeholders.
type arguments [][]byte

// expression returns the SQL for data. If data contains a stored value, that is the placeholder of a new argument.
func (a *arguments) expression(data []byte, hasValue bool) string {
	if !hasValue {
		return literal(data)
	}
	*a = append(*a, data)
	return placeholder
}

func literal(data []byte) string { return fmt.Sprintf(`X'%x'`, data) }

// execWith sends a statement with its arguments. They cost a second round trip unless the driver interpolates them, so
// they become literals if no wrapper can see them.
func execWith(ctx context.Context, conn *sql.Conn, statement string, args arguments) (sql.Result, error) {
	if len(args) == 0 || safesql.DriverPackage(conn) == plainDriver {
		for _, data := range args {
			statement = strings.Replace(statement, placeholder, literal(data), 1)
		}
		return conn.ExecContext(ctx, statement)
	}
	texts := make([]any, len(args))
	for i, data := range args {
		texts[i] = hex.EncodeToString(data)
	}
	return conn.ExecContext(ctx, statement, texts...)
}
