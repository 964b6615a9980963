rule_files: [../alerts.yml]
evaluation_interval: 1m
tests:
  - name: the first failure fires and later resolves
    interval: 1m
    input_series:
      - series: 'distributed_lock_job_runs_total{distributed_lock_job_name="report",distributed_lock_job_outcome="failed"}'
        values: '0x20 1x30'
      - series: 'distributed_lock_job_runs_total{distributed_lock_job_name="report",distributed_lock_job_outcome="succeeded"}'
        values: '0+1x50'
    alert_rule_test:
      - {eval_time: 20m, alertname: HoldfastJobFailed, exp_alerts: []}
      - eval_time: 21m
        alertname: HoldfastJobFailed
        exp_alerts:
          - exp_labels: {severity: warning, distributed_lock_job_name: report, distributed_lock_job_outcome: failed}
            exp_annotations: {summary: Job report has a failed run.}
      - {eval_time: 40m, alertname: HoldfastJobFailed, exp_alerts: []}

  - name: a run is missed before the first scrape
    interval: 1m
    input_series:
      - series: 'distributed_lock_job_runs_total{distributed_lock_job_name="report",distributed_lock_job_outcome="missed"}'
        values: '_x20 3x30'
    alert_rule_test:
      - eval_time: 20m
        alertname: HoldfastJobFailed
        exp_alerts:
          - exp_labels: {severity: warning, distributed_lock_job_name: report, distributed_lock_job_outcome: missed}
            exp_annotations: {summary: Job report has a missed run.}
      - {eval_time: 40m, alertname: HoldfastJobFailed, exp_alerts: []}

  - name: a restart is no failure, but the first one after it is
    interval: 1m
    input_series:
      - series: 'distributed_lock_job_runs_total{distributed_lock_job_name="report",distributed_lock_job_outcome="failed"}'
        values: '5x20 0x5 1x10'
    alert_rule_test:
      - {eval_time: 25m, alertname: HoldfastJobFailed, exp_alerts: []}
      - eval_time: 28m
        alertname: HoldfastJobFailed
        exp_alerts:
          - exp_labels: {severity: warning, distributed_lock_job_name: report, distributed_lock_job_outcome: failed}
            exp_annotations: {summary: Job report has a failed run.}

  - name: a gap in scraping does not repeat an old failure
    interval: 1m
    input_series:
      - series: 'distributed_lock_job_runs_total{distributed_lock_job_name="report",distributed_lock_job_outcome="failed"}'
        values: '1x20 _x20 1x10'
    alert_rule_test:
      - {eval_time: 45m, alertname: HoldfastJobFailed, exp_alerts: []}

  - name: an interrupted run is not repeated
    interval: 1m
    input_series:
      - series: 'distributed_lock_job_runs_total{distributed_lock_job_name="report",distributed_lock_job_outcome="dead"}'
        values: '1x40'
      - series: 'distributed_lock_job_last_success_timestamp_seconds{distributed_lock_job_name="report",instance="a"}'
        values: '-86400+0x40'
    alert_rule_test:
      - {eval_time: 29m, alertname: HoldfastJobInterrupted, exp_alerts: []}
      - eval_time: 31m
        alertname: HoldfastJobInterrupted
        exp_alerts:
          - exp_labels: {severity: warning, distributed_lock_job_name: report}
            exp_annotations: {summary: Job report was interrupted and has not succeeded since.}

  - name: a due time is abandoned, and the next one succeeds
    interval: 1m
    input_series:
      - series: 'distributed_lock_job_abandoned_total{distributed_lock_job_name="report"}'
        values: '0x9 1x30'
      - series: 'distributed_lock_job_abandoned_total{distributed_lock_job_name="new"}'
        values: '_x10 1x30'
      - series: 'distributed_lock_job_last_success_timestamp_seconds{distributed_lock_job_name="report"}'
        values: '0+60x40'
    alert_rule_test:
      - {eval_time: 9m, alertname: HoldfastJobAbandoned, exp_alerts: []}
      - eval_time: 12m
        alertname: HoldfastJobAbandoned
        exp_alerts:
          - exp_labels: {severity: warning, distributed_lock_job_name: report}
            exp_annotations: {summary: Job report has an interrupted run that will not be repeated.}
          - exp_labels: {severity: warning, distributed_lock_job_name: new}
            exp_annotations: {summary: Job new has an interrupted run that will not be repeated.}
      - {eval_time: 30m, alertname: HoldfastJobAbandoned, exp_alerts: []}

  - name: another replica repeats an interrupted run
    interval: 1m
    input_series:
      - series: 'distributed_lock_job_runs_total{distributed_lock_job_name="report",distributed_lock_job_outcome="dead"}'
        values: '0 1x70'
      - series: 'distributed_lock_job_last_success_timestamp_seconds{distributed_lock_job_name="report",instance="a"}'
        values: '-86400+0x70'
      - series: 'distributed_lock_job_last_success_timestamp_seconds{distributed_lock_job_name="report",instance="b"}'
        values: '_x5 300x65'
    alert_rule_test:
      - {eval_time: 35m, alertname: HoldfastJobInterrupted, exp_alerts: []}
      - {eval_time: 69m, alertname: HoldfastJobInterrupted, exp_alerts: []}

  - name: nobody takes a due time
    interval: 1m
    input_series:
      - series: 'distributed_lock_job_next_due_timestamp_seconds{distributed_lock_job_name="report",instance="a"}'
        values: '600x20'
    alert_rule_test:
      - {eval_time: 16m, alertname: HoldfastJobOverdue, exp_alerts: []}
      - eval_time: 18m
        alertname: HoldfastJobOverdue
        exp_alerts:
          - exp_labels: {severity: warning, distributed_lock_job_name: report}
            exp_annotations: {summary: Job report is overdue.}

  - name: one replica has an old record
    interval: 1m
    input_series:
      - series: 'distributed_lock_job_next_due_timestamp_seconds{distributed_lock_job_name="report",instance="a"}'
        values: '600x20'
      - series: 'distributed_lock_job_next_due_timestamp_seconds{distributed_lock_job_name="report",instance="b"}'
        values: '600x10 87000x10'
    alert_rule_test:
      - {eval_time: 20m, alertname: HoldfastJobOverdue, exp_alerts: []}
