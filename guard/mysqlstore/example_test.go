package mysqlstore_test

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/mysqlstore"
)

// One of all replicas sends the hourly report. The program imports github.com/go-sql-driver/mysql,
// and [mysqlstore.Migrate] has run.
func Example() {
	ctx := context.Background()
	store, err := mysqlstore.Open("mysql", os.Getenv("MYSQL_DSN")) // app:password@tcp(db:3306)/shop
	if err != nil {
		log.Fatal(err)
	}
	defer store.Close()
	locks, err := guard.New(store)
	if err != nil {
		log.Print(err)
		return
	}
	defer locks.Close(ctx)

	ran, err := guard.OncePer(ctx, locks.Name("report"), time.Hour, func(context.Context) error {
		log.Print("sending the report")
		return nil
	})
	log.Println(ran, err)
}
