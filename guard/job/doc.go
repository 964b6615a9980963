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
//   - After downtime or a long run, the newest due time runs late and older ones are recorded as
//     missed. See [CatchUp].
//   - A run that has held up a due time for 2 minutes is reported as [guard.JobBlocked] every 5 minutes, by
//     its runner and by each [RunDue] that finds it. The run goes on, unless [guard.MaxHold] limits it.
//   - A changed schedule counts from when it enters the record. While replicas with both are up, each
//     due time of either is run once. Afterwards the old one is recorded as [Replaced].
//   - An operator can [Pause] and [Resume] a job, and [Repeat] a due time.
//
// A run whose success could not be saved may be repeated, so use the due time as an idempotency
// key. As under any lease, a paused process can overlap with the next one; see package fence.
//
// The store must be a [guard.Saver]. The record is the name's saved value and stays until [Forget].
//
// # Repeats
//
// An interrupted run is repeated before any newer due time, by the first replica that finds the lock free.
// While a run is in progress the others try the lock at least every 15 s, and an idle replica reads the
// record every 5 minutes. If only a call inside the run was cut short, the repeat waits for one TTL, but at
// most 30 s and never beyond the next due time. Once such calls have reached [MaxInterruptions], [Retry]
// takes over until the next due time. A deadline of the context is not an orderly stop, so it counts as an
// interruption.
//
// A repeat cannot finish work that an inner guard.OncePer or httpguard.Idempotent had begun, since these never run
// twice.
//
// While a due time waits behind an earlier run, replicas try the lock more often as the next due time comes
// closer, down to every 250 ms. If the lock is still held at the last try, the one that waited is [Missed].
//
// A runner tries to save the outcome until its lease ends, and after that another replica may repeat the run.
// If the answer to the save of an outcome is lost, [Run] reports the outcome to observers once it finds it
// in the record. [RunDue], [Repeat] and [RunNow] return an error instead.
//
// # Many jobs that are due together
//
// Any number of jobs can run at once, but [Run] limits how many check at once whether they are due. A Guard starts with
// 16 checks, and allows up to 512 while its reads come back quickly. So a slow store gets no more requests than a quick
// one, as long as it serves about 50 a second for each replica. Guards share no limit, so a slow store does not delay the
// jobs of another Guard. Within one Guard, jobs may have to wait:
//
//   - On a store that keeps up, 500 jobs have begun after 11 round trips, where one job needs 4.
//   - If most reads take 400 ms longer than the quickest, the Guard goes back to 16 at once, even if a bad link is the cause.
//   - The lowered limit holds a job back for at most a quarter of the time until its next due time, or a quarter of
//     [CatchUp]. After that only the limit of 512 applies, and a slow store can get repeated requests.
//   - A check on a silent server counts for 500 ms, or 2.5 s if the store was slow before.
//
// # A changed schedule
//
// Each due time of a schedule in use is run, or has an entry in the history that says why not, also through
// rollbacks and canaries. A new schedule counts from the start of the replica that first writes it into the
// record, which a run in progress or an outage delays. The old one is in use until nobody takes one of its
// due times for a minute, or for 2 hours under RunDue. A due time of the old schedule
//
//   - that an old replica takes is an ordinary run;
//   - that passed in downtime before the deploy runs if it is the newest, and is otherwise [Missed];
//   - that nobody takes is [Replaced] if a run of the new schedule stands for it, though an old replica
//     that was only late still runs it;
//   - that nobody takes and that no run of the new schedule stands for, as when 02:30 is changed to 02:00 at
//     02:15, is run by a new replica a minute later. It is Missed if that is too late, for example for [CatchUp].
//
// A record holds 8 schedules. Of a custom schedule other replicas know only the next due time, so they
// account for that one alone, and Repeat needs to be told the due times inside a missed series. [Resume]
// has the same limit. Of the due times before a pause it records the first as missed, and the others count as
// paused until a replica of that schedule has read the record.
//
// Under RunDue the record changes only when somebody calls, and [Status] goes by the schedule that was used last.
// For example, take a job that is due daily at 02:30:
//
//   - A canary calls once with a schedule for 14:00, and is removed. The job is [Overdue] after 14:00, until the next
//     call records that due time as Missed.
//   - A canary calls with a monthly schedule, and then all callers stop. The job is not overdue until the monthly due
//     time.
//   - The schedule changes to 02:00, and its first call comes at 02:05, which is too late for a new schedule. The job
//     is overdue after 02:30, until a later call runs that due time or records it as Missed.
//
// If the first call of a new schedule is over a minute late, a run of the old one can count for its due time, also for
// [RequireSuccess]. That run must have been less than half a period before it.
//
// # A lost record
//
// A replica compares each record that it reads with what it has seen before, and writes back what is missing:
// its position, the last success, the last outcome with a pending retry or an interrupted run, and a pause or
// its end. That covers an empty store as well as an older record after a failover. Other entries of the history
// stay lost. After [Forget] it writes nothing back, though it does not run its past due times again.
//
// If the record is gone, or lacks a due time or an outcome that the replica has seen, other due times may have
// begun since its last read. The replica records those as [Unknown] and runs the newest of them, or none under
// [AtMostOnce]. It remembers only its own schedule, so the due times of another one stay unrecorded unless
// that still has a replica.
//
// If one replica records a due time as Unknown and another then writes back its outcome, the history has both entries.
// If the record is lost after a run has succeeded, a replica that last saw that run in progress can take it for
// interrupted, and repeats it or, under AtMostOnce, reports it as abandoned.
//
// A pause that was written back may already be over. The job stays paused, but its state is Unknown and its
// due times are Missed until [Pause] or [Resume] is called again. A call of either that no replica has read
// yet is lost.
//
// A call of [RunDue] has seen nothing, and writes nothing back. Under AtMostOnce its Guard remembers the due
// times that it has begun, and does not begin them again, even after Forget. AtMostOnce lists the cases
// in which a due time may still begin twice. On etcd a new process may also begin one again that lies within the
// difference between the replicas' clocks.
package job
