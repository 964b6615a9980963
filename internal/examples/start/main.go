// This is the smallest complete program that takes a lock.
package main

import (
	"context"
	"fmt"
	"log"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/redisstore"
)

func main() {
	client := redis.NewClient(&redis.Options{Addr: "localhost:6379"})
	store, err := redisstore.New(client, redisstore.Prefix("shop-dev:")) // Give each application and environment its own prefix.
	if err != nil {
		log.Fatal(err)
	}
	locks, err := guard.New(store) // once per program; safe for concurrent use
	if err != nil {
		log.Fatal(err)
	}
	err = guard.Do(context.Background(), locks.Name("invoice", "42"), func(context.Context) error {
		fmt.Println("nobody else is billing invoice 42")
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
}
