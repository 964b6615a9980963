package job

// RecordedCron parses a line that [Cron] may refuse, as a replica of an older release has written it into a record.
var RecordedCron = parseCron
