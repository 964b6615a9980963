package protocol

import "time"

// RunJob calls job.Run with a due time every Period. Each run reports [Event.Entered] with its due
// time as the Value, and lasts until its lock is lost.
const RunJob Op = "run-job"

// RunBriefJob is [RunJob] with runs that succeed at once.
const RunBriefJob Op = "run-brief-job"

// JobTTL is the TTL of the lock of [RunJob].
const JobTTL = 3 * time.Second
