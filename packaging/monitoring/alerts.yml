# Alert rules for Prometheus. All nodes of a farm are in one job, whose name begins with gavel.
# docs/operating/RUNBOOK.md has a section for each alert, and alerts_test.yml a test.
groups:
  - name: gavel
    rules:
      - alert: GavelNodeDown
        expr: up{job=~"gavel.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus."
      - alert: GavelNoLeader
        expr: count by (job) (up{job=~"gavel.*"}) unless sum by (job) (gavel_raft_leader) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No coordinator of {{ $labels.job }} leads, so no build goes on."
      - alert: GavelCoordinatorBehind
        expr: gavel_raft_applied_index < on (job) group_left max by (job) (gavel_raft_applied_index offset 2m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks entries that another coordinator had two minutes ago."
      - alert: GavelStoreFailing
        expr: gavel_store_failing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The store of {{ $labels.instance }} is full or gone."
      - alert: GavelStoreAlmostFull
        expr: gavel_store_free_bytes < 10e9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The store of {{ $labels.instance }} has less than 10 GB free."
      - alert: GavelCheckpointStale
        expr: gavel_checkpoint_age_seconds > 300 and gavel_unsigned_leaves > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets no checkpoint signed for the new leaves of its log."
      - alert: GavelQueueSlow
        expr: max by (job, pool) (gavel_queue_oldest_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Builds in pool {{ $labels.pool }} wait more than five minutes for a worker."
      - alert: GavelRebuildsDue
        expr: max by (job, pool) (gavel_deferred_rebuilds{state="due"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Pool {{ $labels.pool }} has no idle time for its rebuilds."
      - alert: GavelWorkerDisconnected
        expr: gavel_worker_connected == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs, but has no connection to the farm."
      - alert: GavelWorkerGivesUp
        expr: increase(gavel_worker_builds_total{outcome="given-up"}[1h]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has given up more than three assignments in an hour."
      - alert: GavelWorkerDiskAlmostFull
        expr: gavel_worker_disk_free_bytes < 5e9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has less than 5 GB free."
      - alert: GavelVersionsDiffer
        expr: count by (job) (count by (job, version) (gavel_version_info)) > 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "The nodes of {{ $labels.job }} have run different versions for a day."
