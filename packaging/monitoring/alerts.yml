# Alert rules for Prometheus. All nodes of a farm are in one job, whose name begins with gavel.
# docs/guides/operating/RUNBOOK.md has a section for each alert, and alerts_test.yml a test.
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
      - alert: GavelPeerDown
        expr: gavel_peer_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach {{ $labels.peer }}."
      - alert: GavelCoordinatorBehind
        expr: gavel_raft_applied_index < on (job) group_left max by (job) (gavel_raft_applied_index offset 2m)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks entries that another coordinator had two minutes ago."
      - alert: GavelStateMismatch
        expr: increase(gavel_state_mismatches_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has found that the states of coordinators differ."
      - alert: GavelDiskSlow
        expr: histogram_quantile(0.99, rate(gavel_disk_sync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} takes more than half a second for a sync."
      - alert: GavelDamagedBlobs
        expr: increase(gavel_damaged_blobs_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damaged data on its disk."
      - alert: GavelDamageUnmended
        expr: gavel_damage_unmended == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has damaged data that is not repaired."
      - alert: GavelClockOffset
        expr: abs(gavel_clock_offset_seconds) > 5
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clocks of {{ $labels.instance }} and {{ $labels.peer }} differ by more than 5 s."
      - alert: GavelCertificateEnding
        expr: gavel_certificate_ending == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} has expired, or expires soon."
      - alert: GavelInvitationEnding
        expr: max by (job, pool) (gavel_invitations_ending) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A reusable invitation for workers of pool {{ $labels.pool }} has expired, or expires soon."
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
      - alert: GavelStoreFewInodes
        expr: gavel_store_free_inodes < 0.1 * gavel_store_inodes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of the store of {{ $labels.instance }} has less than 10 % of its inodes free."
      - alert: GavelStoreTooSmall
        expr: gavel_store_staying_bytes > 0.8 * gavel_store_budget_bytes
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Over 80 % of the store of {{ $labels.instance }} cannot be evicted. Uploads are refused at 100 %."
      - alert: GavelCheckpointStale
        expr: gavel_checkpoint_age_seconds > 300 and gavel_unsigned_leaves > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} gets no checkpoint signed for the new leaves of its log."
      # Only the leader's answer counts. A pool that has scaled to zero lets builds wait, which is no fault while none does.
      - alert: GavelPoolCannotBuild
        expr: |
          max by (job, pool) (gavel_pool_can_build{answer=~"no|waits"} == 1 and on (job, instance) gavel_raft_leader == 1)
          and on (job, pool) (gavel_pool_can_build{answer="no"} == 1 and on (job, instance) gavel_raft_leader == 1
            or gavel_workers{state="sick"} > 0 or gavel_queued_builds > 0)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "Pool {{ $labels.pool }} cannot build. gavel cluster status says why."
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
      # The coordinators also know the workers that Prometheus does not scrape, and those of earlier releases.
      - alert: GavelWorkerSick
        expr: |
          gavel_worker_sick == 1
          or (max by (job, pool, part) (gavel_sick_workers) > 0 unless on (job) gavel_worker_sick == 1)
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ or $labels.instance (print "A worker of pool " $labels.pool) }} is sick and takes no work. Failed part: {{ $labels.part }}.'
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
      - alert: GavelWorkerDiskFewInodes
        expr: gavel_worker_disk_free_inodes < 0.1 * gavel_worker_disk_inodes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} has less than 10 % of its inodes free."
      - alert: GavelWorkerTwins
        expr: max by (job, pool) (gavel_worker_twins) > 0
        labels: {severity: warning}
        annotations:
          summary: "Two processes have run with the key of one worker in pool {{ $labels.pool }}."
      - alert: GavelVersionsDiffer
        expr: count by (job) (count by (job, version) (gavel_version_info)) > 1
        for: 1d
        labels: {severity: info}
        annotations:
          summary: "The nodes of {{ $labels.job }} have run different versions for a day."
