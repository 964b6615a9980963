// Package job runs a function at each due time of a schedule, on one of several replicas. Call [Run] on every replica, with a
// name from your [guard.Guard]:
//
//	nightly, err := job.Cron("30 2 * * *", time.UTC)
//	err = job.Run(ctx, locks.Name("nightly-report"), nightly, func(ctx context.Context, due time.Time) error {
//		return reportFor(ctx, due)
//	})
//
// Run normally blocks until ctx ends or the Guard shuts down. If a crash, a shutdown or an outage interrupts a run, a replica repeats it
// with the same due time, so use that time as an idempotency key. If the function fails, the job goes on with the next due time. After
// downtime, only the newest due time runs. A process that is paused beyond its lease can overlap with the next runner; see package fence.
//
//   - [Cron] and [Every] make a schedule.
//   - [Retry], [CatchUp], [MaxInterruptions] and [AtMostOnce] change these rules.
//   - [RunDue] replaces Run if you have a scheduler of your own.
//   - [Status] and [List] say how jobs went.
//   - [Pause], [Resume], [Repeat], [RunNow] and [Forget] are for operators.
//
// Each job keeps its history in a record, which is stored under its name. Due times go by the store's clock, or by the replica's
// if the store has none.
//
// The [manual] has a guide, and [rules.md] the exact rules for repeats, a changed schedule and a lost record.
//
// [manual]: https://github.com/holdfast-go/holdfast/blob/main/docs/jobs.md
// [rules.md]: https://github.com/holdfast-go/holdfast/blob/main/guard/job/rules.md
package job
