// Package job runs a function at each due time of a schedule, on one of several replicas.
//
//	nightly, err := job.Cron("30 2 * * *", berlin)
//	err = job.Run(ctx, locks.Name("nightly-report"), nightly, buildReport)
//
// A run is identified by its due time. Under the job's lock a replica loads a record, decides what
// is due, saves the start, calls the function and saves the outcome. The store's clock decides, or
// the replica's if the store has none.
//
//   - If the runner dies or the run is interrupted, by a shutdown, an outage or the loss of any lock
//     that it holds, it is repeated with the same due time. See [MaxInterruptions] and [AtMostOnce].
//   - If the function fails or panics, that is recorded and the job goes on. See [Retry].
//   - After downtime or a long run, the newest due time is made up and older ones are recorded as
//     missed. See [CatchUp].
//   - A changed schedule counts from when it enters the record. While replicas with both are up, each
//     due time of either is run once. Afterwards the old one is recorded as [Replaced].
//   - An operator can [Pause] and [Resume] a job, and [Repeat] a due time.
//
// A run whose success could not be saved may be repeated, so use the due time as an idempotency
// key. As under any lease, a paused process can overlap with the next one; see package fence.
//
// The store must be a [guard.Saver]. The record is the name's saved value and stays until [Forget].
package job
