// Command features measures the round trips, allocations and time of each feature on Redis, PostgreSQL and etcd.
//
// It is a program of its own because it uses all of today's API, while the rest of the benchmark has to compile with older commits.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/place"
)

const resultsPage = "../../docs/results/features.md"

// config is what the flags say.
type config struct {
	feature, store string // Each selects the names that contain it.
	smallOnly      bool
	effort         effort
}

func main() {
	log.SetFlags(log.Ltime)
	c := config{effort: effort{trip: 10 * time.Millisecond, calls: 100, linkCalls: 7, budget: 600 * time.Millisecond}}
	flag.StringVar(&c.feature, "f", "", "only features with this in their name, such as Remember")
	flag.StringVar(&c.store, "store", "", "only Redis, PostgreSQL or etcd")
	flag.BoolVar(&c.smallOnly, "small", false, "only the smallest size of each feature")
	flag.Parse()
	if err := c.report(context.Background(), os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "features:", err)
		os.Exit(1)
	}
}

// report prints the page, and saves it if it is complete.
func (c config) report(ctx context.Context, stdout io.Writer) error {
	p, err := c.measure(ctx)
	if err != nil {
		return err
	}
	text := p.markdown()
	if _, err := io.WriteString(stdout, text); err != nil {
		return err
	}
	if isPartial := c.feature != "" || c.store != "" || c.smallOnly; isPartial {
		return nil
	}
	return os.WriteFile(resultsPage, []byte(text), 0o644)
}

// rows returns the selected features at the selected sizes.
func (c config) rows() []*row {
	var rows []*row
	for _, f := range slices.Concat(lockFeatures, valueFeatures, jobFeatures, fenceFeatures, middlewareFeatures, commandFeatures) {
		if !strings.Contains(f.name, c.feature) {
			continue
		}
		sizes := f.sizes
		if c.smallOnly {
			sizes = sizes[:1]
		}
		for _, s := range sizes {
			rows = append(rows, &row{feature: f, size: s, costs: map[storeName]cost{}})
		}
	}
	return rows
}

func (c config) measure(ctx context.Context) (*page, error) {
	p := &page{rows: c.rows(), trip: c.effort.trip, machine: place.About()}
	command, err := newCommand()
	if err != nil {
		return nil, err
	}
	defer command.remove()
	for _, kind := range storeKinds {
		if strings.Contains(string(kind.name), c.store) && len(p.rows) > 0 {
			if err := c.measureOn(ctx, kind, command, p); err != nil {
				return nil, fmt.Errorf("%s: %w", kind.name, err)
			}
		}
	}
	if len(p.stores) == 0 {
		return nil, errors.New("the flags select nothing: -f and -store take a part of a name in docs/results/features.md, in the same case")
	}
	return p, nil
}

// measureOn adds the costs on one store to p.
func (c config) measureOn(ctx context.Context, kind storeKind, command *command, p *page) error {
	version, err := kind.version()
	if err != nil {
		return err
	}
	p.stores, p.versions = append(p.stores, kind.name), append(p.versions, version)
	s, err := startSite(ctx, kind, command, c.effort)
	if err != nil {
		return err
	}
	defer s.close()
	for _, r := range p.rows {
		if !r.feature.runsOn(kind.name) {
			continue
		}
		r.costs[kind.name], err = s.measure(ctx, r.feature, r.size)
		if err != nil {
			return fmt.Errorf("%s, %s: %w", r.feature.name, r.size, err)
		}
		log.Printf("%s, %s, %s: %+v", kind.name, r.feature.name, r.size, r.costs[kind.name])
	}
	return nil
}
