package main

import (
	"maps"
	"testing"
	"time"

	"github.com/holdfast-go/holdfast/internal/bench/work"
	"github.com/holdfast-go/holdfast/internal/testenv/redistest"
)

func TestARequestAcrossALinkTakesTheRoundTripsThatAreCounted(t *testing.T) {
	const trip = 2 * time.Millisecond
	locked := work.Shape{Route: work.LockedRoute, Goroutines: 1, RTT: trip, Only: []string{"bare", "redislock", "holdfast", "holdfast-cancel"}}
	idempotent := work.Shape{Route: work.IdempotentRoute, Goroutines: 1, RTT: trip, Only: []string{"setnx", "holdfast"}}
	load := work.Load{Reps: 2, Dur: time.Nanosecond, Shapes: []work.Shape{locked, idempotent}}
	run, err := (&config{ttl: time.Minute}).measure(redistest.Binary(t), []work.Workload{{Name: "w15", Do: work.W15, Load: load}}, nil)
	if err != nil {
		t.Fatal(err)
	}

	type row struct{ shape, contestant string }
	got := map[row]float64{}
	for _, r := range run.Results {
		trips := r.Metrics["round trips"]
		got[row{r.Shape, r.Contestant}] = trips
		if took, least := r.Metrics["p50 ms"], trips*trip.Seconds()*1e3; r.Note != "" || took < least {
			t.Errorf("%s, %s: took %v ms, want at least %v. %s", r.Shape, r.Contestant, took, least, r.Note)
		}
	}
	want := map[row]float64{
		{locked.String(), "bare"}: 0, {locked.String(), "redislock"}: 2,
		{locked.String(), "holdfast"}: 2, {locked.String(), "holdfast-cancel"}: 2,
		{idempotent.String(), "setnx"}: 2, {idempotent.String(), "holdfast"}: 6,
	}
	if !maps.Equal(got, want) {
		t.Errorf("round trips: got %v, want %v", got, want)
	}
}
