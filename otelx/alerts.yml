# Prometheus alerting rules for the jobs of package guard/job. If one Prometheus watches several
# stores, add the label that tells them apart to each "by" and "on".
groups:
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
