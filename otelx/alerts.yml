# Prometheus alerting rules for locks, and for the jobs of package guard/job. If one Prometheus watches
# several stores, add the label that tells them apart to each "by" and "on".
groups:
  # A series of errors begins with its first event, which "increase" does not see. So the second part of
  # each rule finds a series that is new. The first two rules have a third part, for a series that has come
  # back after a restart under the same labels. Its process has reported leases meanwhile, which rules out
  # a gap in scraping.
  - name: holdfast-locks
    rules:
      # This counts a loss when it is found, and a request whose outcome is unknown. It leaves out other work that
      # MaxHold or a shutdown has ended.
      - alert: HoldfastLockLost
        expr: |
          group by (job, distributed_lock_class) (
            increase(distributed_lock_renewals_total{error_type="lost"}[15m]) > 0
            or (
              distributed_lock_renewals_total{error_type="lost"}
              unless last_over_time(distributed_lock_renewals_total[1h] offset 15m)
            )
            or (
              distributed_lock_renewals_total{error_type="lost"}
              unless distributed_lock_renewals_total offset 15m
              and ignoring (error_type) distributed_lock_leases offset 15m
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has lost a lock{{ with $labels.distributed_lock_class }} of class {{ . }}{{ end }}."

      - alert: HoldfastFencingTokenRefused
        expr: |
          group by (job, distributed_lock_class) (
            increase(distributed_lock_fence_rejections_total[15m]) > 0
            or (
              distributed_lock_fence_rejections_total
              unless last_over_time(distributed_lock_fence_rejections_total[1h] offset 15m)
            )
            or (
              distributed_lock_fence_rejections_total
              unless distributed_lock_fence_rejections_total offset 15m
              and distributed_lock_leases offset 15m
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has used a stale fencing token{{ with $labels.distributed_lock_class }} of class {{ . }}{{ end }}."

      # Calls must go on failing for about five minutes, so a failover raises nothing. They must also be a
      # twentieth of those of their process, since a very short wait can now and then end before a healthy answer.
      # A wait of only two or three round trips on a busy lock can do that often enough to raise this alert.
      - alert: HoldfastStoreUnavailable
        expr: |
          group by (job) (
            (
              increase(distributed_lock_acquire_duration_seconds_count{error_type="unavailable"}[5m]) > 0
              or (
                distributed_lock_acquire_duration_seconds_count{error_type="unavailable"}
                unless last_over_time(distributed_lock_acquire_duration_seconds_count[1h] offset 5m)
              )
            )
            unless on (job, instance)
            sum by (job, instance) (increase(distributed_lock_acquire_duration_seconds_count{error_type="unavailable"}[5m]))
            < 0.05 * sum by (job, instance) (increase(distributed_lock_acquire_duration_seconds_count[5m]))
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Calls of {{ $labels.job }} keep failing because the store of its locks is unavailable."

  - name: holdfast-jobs
    rules:
      # The part after "or" finds a new process whose run failed before the first scrape.
      - alert: HoldfastJobFailed
        expr: |
          group by (distributed_lock_job_name, distributed_lock_job_outcome) (
            increase(distributed_lock_job_runs_total{distributed_lock_job_outcome=~"failed|missed"}[15m]) > 0
            or (
              distributed_lock_job_runs_total{distributed_lock_job_outcome=~"failed|missed"} > 0
              unless last_over_time(distributed_lock_job_runs_total[1h] offset 15m) > 0
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "Job {{ $labels.distributed_lock_job_name }} has a {{ $labels.distributed_lock_job_outcome }} run."

      # The next due time may well succeed, so no other rule sees this.
      - alert: HoldfastJobAbandoned
        expr: |
          group by (distributed_lock_job_name) (
            increase(distributed_lock_job_abandoned_total[15m]) > 0
            or (
              distributed_lock_job_abandoned_total > 0
              unless last_over_time(distributed_lock_job_abandoned_total[1h] offset 15m) > 0
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "Job {{ $labels.distributed_lock_job_name }} has an interrupted run that will not be repeated."

      # Any deploy may interrupt a run. That matters only if no repetition succeeds.
      - alert: HoldfastJobInterrupted
        expr: |
          group by (distributed_lock_job_name) (
            increase(distributed_lock_job_runs_total{distributed_lock_job_outcome="dead"}[1h]) > 0
            or (
              distributed_lock_job_runs_total{distributed_lock_job_outcome="dead"} > 0
              unless last_over_time(distributed_lock_job_runs_total[1h] offset 1h) > 0
            )
          )
          unless on (distributed_lock_job_name)
          time() - distributed_lock_job_last_success_timestamp_seconds < 3600
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Job {{ $labels.distributed_lock_job_name }} was interrupted and has not succeeded since."

      # The replica with the newest information decides.
      - alert: HoldfastJobOverdue
        expr: time() - max by (distributed_lock_job_name) (distributed_lock_job_next_due_timestamp_seconds) > 120
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Job {{ $labels.distributed_lock_job_name }} is overdue."
