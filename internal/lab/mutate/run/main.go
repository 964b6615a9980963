// Command run tries the mutants, or those whose name contains its argument, and fails unless the
// tests notice each.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/lab/mutate"
)

func main() {
	log.SetFlags(0)
	flag.Parse()
	if flag.NArg() > 1 {
		log.Fatal("usage: run [WORD]")
	}
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt) // The runner then removes its files.
	all, err := mutate.All()
	if err != nil {
		log.Fatal(err)
	}
	root, err := mutate.Root(ctx)
	if err != nil {
		log.Fatal(err)
	}
	runner := mutate.Runner{Root: root, Limit: 10 * time.Minute} // Some tests build older releases.
	started, noticed, missed := time.Now(), 0, 0
	for _, m := range all {
		if len(m.Test) == 0 || !strings.Contains(m.Name, flag.Arg(0)) {
			continue
		}
		err := runner.Try(ctx, m)
		if ctx.Err() != nil {
			log.Fatal("interrupted")
		}
		if err != nil {
			missed++
			fmt.Println(err)
			continue
		}
		noticed++
		fmt.Printf("noticed: %s (%s)\n", m.Rule, m.Name)
	}
	summary := fmt.Sprintf("%d passed, %d failed in %.0f s", noticed, missed, time.Since(started).Seconds())
	if missed > 0 || noticed == 0 {
		log.Fatal(summary)
	}
	fmt.Println(summary)
}
