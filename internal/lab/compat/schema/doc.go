// Package schema compares today's PostgreSQL schema with that of release b2d8306. A database may have either text,
// whatever release its clients run, so any difference between the two is a change of the protocol.
//
// The test sends seeded sequences of requests to both texts. Each has a database of its own on one server, and a clock
// that the test controls. After every request the two must have the same reply, rows and notifications. They must also
// have written and locked the same rows, read the clock equally often, and chosen the same durability for the commit.
// The sequences include a clock that is set back, the open transactions of sqlfence, and a queue that is full.
//
// Requests run one at a time, so the test sees which row locks a request takes, but not in which order.
//
// Further tests migrate databases in which EXECUTE is revoked from PUBLIC. A benchmark needs valgrind, and fails if today's
// text costs the server more than 1.05 times the instructions of the released one:
//
//	go test -C internal/lab -run '^$' -bench . -benchtime 1x ./compat/schema
//
// The old texts come from the git history, so the test needs a full clone. After a change to the schema, try other
// seeds too:
//
//	HOLDFAST_TEST_LONG=1 HOLDFAST_TEST_SEED=2 go test -C internal/lab -count=1 ./compat/schema
package schema
