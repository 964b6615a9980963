package pgstore

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"time"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/guard/internal/storekit"
)

// A statement for several reads leaves out the answers above maxSharedAnswer bytes. All its callers wait for its last row, and
// 64 of the largest values would take up one connection for 4 MiB.
const (
	maxSharedAnswer = 4096
	anySize         = math.MaxInt32
)

// newRead returns the verb whose answer is an SQL expression for a JSON array, which depends on the name asked.key.
// $2 is the size of the largest answer to return.
//
// The statement is planned before its settings apply, so only a low estimate keeps the server from compiling it.
// The planner expects 10 rows of unnest, and would expect 100 of json_array_elements. OFFSET has it compute each answer once.
func (s *Store) newRead(answer string) *verb {
	return &verb{store: s, query: "SELECT CASE WHEN octet_length(answer) <= $2 THEN answer END, " + s.qualified("holdfast_now()") + ", " + identity +
		" FROM unnest(ARRAY(SELECT a->>0 FROM json_array_elements(" + s.configured("$1::json") + ") a)) asked (key)," +
		" LATERAL (SELECT " + answer + "::text AS answer OFFSET 0) answered"}
}

// readName returns the elements of the answer of a verb from [Store.newRead], and the server's time in µs.
func readName[T any](ctx context.Context, v *verb, name string) ([]T, int64, error) {
	var (
		began = time.Now()
		args  = argumentsFor(name)
		text  []byte
		now   int64
	)
	err := repeat(func() error {
		_, err := v.do(ctx, args, &text, &now)
		return err
	})
	if wasLeftOut := err == nil && text == nil; wasLeftOut {
		ctx, cancel := context.WithDeadlineCause(ctx, began.Add(storekit.CallLimit), errSilent)
		defer cancel()
		err = repeat(func() error {
			alone := &single{query: v.query, args: []any{argumentLists([]*call{{args: args}}), anySize}, answer: []any{&text, &now}}
			return v.store.explain(ctx, &v.access, v.store.await(ctx, alone))
		})
	}
	if err != nil {
		return nil, 0, err
	}
	v.access.Accepted()
	return decode[T](text, now)
}

// readPage is [readName] for an expression that has the last name of the previous page as $1.
func readPage[T any](ctx context.Context, s *Store, answer, last string) ([]T, int64, error) {
	var (
		text []byte
		now  int64
	)
	query := "SELECT " + answer + ", " + s.qualified("holdfast_now()")
	if err := repeat(func() error { return s.ask(ctx, query, []any{last}, &text, &now) }); err != nil {
		return nil, 0, err
	}
	return decode[T](text, now)
}

func decode[T any](text []byte, now int64) ([]T, int64, error) {
	var elements []T
	if err := json.Unmarshal(text, &elements); err != nil {
		return nil, 0, fmt.Errorf("%w: %w", guard.ErrUnavailable, err)
	}
	return elements, now, nil
}
