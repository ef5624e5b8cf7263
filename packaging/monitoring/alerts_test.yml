# For promtool test rules. Each alert is silent a minute before it fires, and never fires for the healthy series.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="gavel",instance="a"}', values: 1x4 0x20}
      - {series: 'up{job="gavel",instance="b"}', values: 1x25}
      - {series: 'up{job="other",instance="a"}', values: 0x25}
    alert_rule_test:
      - {alertname: GavelNodeDown, eval_time: 9m}
      - alertname: GavelNodeDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "a does not answer Prometheus."}
  - interval: 1m
    input_series:
      - {series: 'up{job="gavel",instance="a"}', values: 1x20}
      - {series: 'gavel_raft_leader{job="gavel",instance="a"}', values: 1x4 0x15}
      - {series: 'up{job="gavel",instance="b"}', values: 1x20}
      - {series: 'gavel_raft_leader{job="gavel",instance="b"}', values: 0x20}
    alert_rule_test:
      - {alertname: GavelNoLeader, eval_time: 5m}
      - alertname: GavelNoLeader
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: gavel}
            exp_annotations: {summary: "No coordinator of gavel leads, so no build goes on."}
  - interval: 1m # all coordinators are down
    input_series:
      - {series: 'up{job="gavel",instance="a"}', values: 0x5}
    alert_rule_test:
      - alertname: GavelNoLeader
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, job: gavel}
            exp_annotations: {summary: "No coordinator of gavel leads, so no build goes on."}
  - interval: 1m
    input_series:
      - {series: 'gavel_peer_up{job="gavel",instance="a",peer="second"}', values: 1x4 0x15}
      - {series: 'gavel_peer_up{job="gavel",instance="a",peer="third"}', values: 1x20}
    alert_rule_test:
      - {alertname: GavelPeerDown, eval_time: 6m}
      - alertname: GavelPeerDown
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a, peer: second}
            exp_annotations: {summary: "a does not reach second."}
  - interval: 1m
    input_series:
      - {series: 'gavel_raft_applied_index{job="gavel",instance="a"}', values: 100x20}
      - {series: 'gavel_raft_applied_index{job="gavel",instance="b"}', values: 100+10x20}
      - {series: 'gavel_raft_applied_index{job="gavel",instance="c"}', values: 95+10x20}
    alert_rule_test:
      - {alertname: GavelCoordinatorBehind, eval_time: 7m}
      - alertname: GavelCoordinatorBehind
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "a lacks entries that another coordinator had two minutes ago."}
  - interval: 1m
    input_series:
      - {series: 'gavel_state_mismatches_total{job="gavel",instance="a"}', values: 0x4 1x15}
    alert_rule_test:
      - {alertname: GavelStateMismatch, eval_time: 4m}
      - alertname: GavelStateMismatch
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: gavel, instance: a}
            exp_annotations: {summary: "a has found that the states of coordinators differ."}
  - interval: 1m
    input_series:
      - {series: 'gavel_disk_sync_seconds_bucket{job="gavel",instance="a",le="0.1"}', values: 0+90x20}
      - {series: 'gavel_disk_sync_seconds_bucket{job="gavel",instance="a",le="2.5"}', values: 0+100x20}
      - {series: 'gavel_disk_sync_seconds_bucket{job="gavel",instance="a",le="+Inf"}', values: 0+100x20}
      - {series: 'gavel_disk_sync_seconds_bucket{job="gavel",instance="b",le="0.1"}', values: 0+100x20}
      - {series: 'gavel_disk_sync_seconds_bucket{job="gavel",instance="b",le="2.5"}', values: 0+100x20}
      - {series: 'gavel_disk_sync_seconds_bucket{job="gavel",instance="b",le="+Inf"}', values: 0+100x20}
    alert_rule_test:
      - {alertname: GavelDiskSlow, eval_time: 10m}
      - alertname: GavelDiskSlow
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "The disk of a takes more than half a second for a sync."}
  - interval: 1m
    input_series:
      - {series: 'gavel_damaged_blobs_total{job="gavel",instance="a"}', values: 0x4 2x15}
    alert_rule_test:
      - {alertname: GavelDamagedBlobs, eval_time: 4m}
      - alertname: GavelDamagedBlobs
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "a has found damaged data on its disk."}
  - interval: 1m
    input_series:
      - {series: 'gavel_damage_unmended{job="gavel",instance="a"}', values: 0x4 1x15}
      - {series: 'gavel_damage_unmended{job="gavel",instance="b"}', values: 0x4 1x5 0x10}
    alert_rule_test:
      - {alertname: GavelDamageUnmended, eval_time: 14m}
      - alertname: GavelDamageUnmended
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: critical, job: gavel, instance: a}
            exp_annotations: {summary: "a has damaged data that is not repaired."}
  - interval: 1m
    input_series:
      - {series: 'gavel_clock_offset_seconds{job="gavel",instance="a",peer="second"}', values: 0x4 -8x15}
      - {series: 'gavel_clock_offset_seconds{job="gavel",instance="a",peer="third"}', values: 4x20}
    alert_rule_test:
      - {alertname: GavelClockOffset, eval_time: 9m}
      - alertname: GavelClockOffset
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a, peer: second}
            exp_annotations: {summary: "The clocks of a and second differ by more than 5 s."}
  - interval: 1m
    input_series:
      - {series: 'gavel_store_failing{job="gavel",instance="a"}', values: 0x4 1x15}
    alert_rule_test:
      - {alertname: GavelStoreFailing, eval_time: 5m}
      - alertname: GavelStoreFailing
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: critical, job: gavel, instance: a}
            exp_annotations: {summary: "The store of a is full or gone."}
  - interval: 1m
    input_series:
      - {series: 'gavel_certificate_ending{job="gavel",instance="a"}', values: 0x4 1x15}
    alert_rule_test:
      - {alertname: GavelCertificateEnding, eval_time: 9m}
      - alertname: GavelCertificateEnding
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "The TLS certificate of a has expired, or expires soon."}
  - interval: 1m
    input_series:
      - {series: 'gavel_invitations_ending{job="gavel",instance="a",pool="default"}', values: 0x4 1x15}
      - {series: 'gavel_invitations_ending{job="gavel",instance="b",pool="default"}', values: 0x4 1x15}
      - {series: 'gavel_invitations_ending{job="gavel",instance="a",pool="other"}', values: 0x20}
    alert_rule_test:
      - {alertname: GavelInvitationEnding, eval_time: 9m}
      - alertname: GavelInvitationEnding
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, pool: default}
            exp_annotations: {summary: "A reusable invitation for workers of pool default has expired, or expires soon."}
  - interval: 1m
    input_series:
      - {series: 'gavel_store_free_bytes{job="gavel",instance="a"}', values: 11000000000x4 9000000000x15}
    alert_rule_test:
      - {alertname: GavelStoreAlmostFull, eval_time: 14m}
      - alertname: GavelStoreAlmostFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "The store of a has less than 10 GB free."}
  - interval: 1m
    input_series:
      - {series: 'gavel_store_inodes{job="gavel",instance="a"}', values: 1000x20}
      - {series: 'gavel_store_free_inodes{job="gavel",instance="a"}', values: 110x4 90x15}
      - {series: 'gavel_store_inodes{job="gavel",instance="btrfs"}', values: 0x20}
      - {series: 'gavel_store_free_inodes{job="gavel",instance="btrfs"}', values: 0x20}
    alert_rule_test:
      - {alertname: GavelStoreFewInodes, eval_time: 14m}
      - alertname: GavelStoreFewInodes
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "The disk of the store of a has less than 10 % of its inodes free."}
  - interval: 1m
    input_series:
      - {series: 'gavel_store_budget_bytes{job="gavel",instance="a"}', values: 1000x10}
      - {series: 'gavel_store_staying_bytes{job="gavel",instance="a"}', values: 700+25x10}
      - {series: 'gavel_store_budget_bytes{job="gavel",instance="cache"}', values: 1000x10}
      - {series: 'gavel_store_staying_bytes{job="gavel",instance="cache"}', values: 300x10}
    alert_rule_test:
      - {alertname: GavelStoreTooSmall, eval_time: 6m}
      - alertname: GavelStoreTooSmall
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "Over 80 % of the store of a cannot be evicted. Uploads are refused at 100 %."}
  - interval: 1m
    input_series:
      - {series: 'gavel_checkpoint_age_seconds{job="gavel",instance="a"}', values: 0+60x20}
      - {series: 'gavel_unsigned_leaves{job="gavel",instance="a"}', values: 3x20}
      - {series: 'gavel_checkpoint_age_seconds{job="gavel",instance="idle"}', values: 9000+60x20}
      - {series: 'gavel_unsigned_leaves{job="gavel",instance="idle"}', values: 0x20}
    alert_rule_test:
      - {alertname: GavelCheckpointStale, eval_time: 10m}
      - alertname: GavelCheckpointStale
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "a gets no checkpoint signed for the new leaves of its log."}
  - interval: 1m
    input_series:
      - {series: 'gavel_queue_oldest_seconds{job="gavel",instance="a",pool="default"}', values: 0+60x20}
      - {series: 'gavel_queue_oldest_seconds{job="gavel",instance="b",pool="default"}', values: 0+60x20}
      - {series: 'gavel_queue_oldest_seconds{job="gavel",instance="a",pool="other"}', values: 200x20}
    alert_rule_test:
      - {alertname: GavelQueueSlow, eval_time: 10m}
      - alertname: GavelQueueSlow
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, pool: default}
            exp_annotations: {summary: "Builds in pool default wait more than five minutes for a worker."}
  - interval: 1m
    input_series:
      - {series: 'gavel_deferred_rebuilds{job="gavel",instance="a",pool="default",state="due"}', values: 4x40}
      - {series: 'gavel_deferred_rebuilds{job="gavel",instance="a",pool="other",state="idle"}', values: 9x40}
    alert_rule_test:
      - {alertname: GavelRebuildsDue, eval_time: 29m}
      - alertname: GavelRebuildsDue
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, pool: default}
            exp_annotations: {summary: "Pool default has no idle time for its rebuilds."}
  - interval: 1m
    input_series:
      - {series: 'gavel_worker_connected{job="gavel",instance="a"}', values: 1x4 0x15}
    alert_rule_test:
      - {alertname: GavelWorkerDisconnected, eval_time: 9m}
      - alertname: GavelWorkerDisconnected
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "a runs, but has no connection to the farm."}
  - interval: 1m
    input_series:
      - {series: 'gavel_worker_builds_total{job="gavel",instance="a",outcome="given-up"}', values: 0x60 2x4 5x10}
      - {series: 'gavel_worker_builds_total{job="gavel",instance="a",outcome="failed"}', values: 0+9x75}
    alert_rule_test:
      - {alertname: GavelWorkerGivesUp, eval_time: 65m}
      - alertname: GavelWorkerGivesUp
        eval_time: 66m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a, outcome: given-up}
            exp_annotations: {summary: "a has given up more than three assignments in an hour."}
  - interval: 1m
    input_series:
      - {series: 'gavel_worker_disk_free_bytes{job="gavel",instance="a"}', values: 6000000000x4 4000000000x15}
    alert_rule_test:
      - {alertname: GavelWorkerDiskAlmostFull, eval_time: 14m}
      - alertname: GavelWorkerDiskAlmostFull
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "The disk of a has less than 5 GB free."}
  - interval: 1m
    input_series:
      - {series: 'gavel_worker_disk_inodes{job="gavel",instance="a"}', values: 1000x20}
      - {series: 'gavel_worker_disk_free_inodes{job="gavel",instance="a"}', values: 110x4 90x15}
      - {series: 'gavel_worker_disk_inodes{job="gavel",instance="btrfs"}', values: 0x20}
      - {series: 'gavel_worker_disk_free_inodes{job="gavel",instance="btrfs"}', values: 0x20}
    alert_rule_test:
      - {alertname: GavelWorkerDiskFewInodes, eval_time: 14m}
      - alertname: GavelWorkerDiskFewInodes
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: a}
            exp_annotations: {summary: "The disk of a has less than 10 % of its inodes free."}
  - interval: 1m
    input_series:
      - {series: 'gavel_worker_twins{job="gavel",instance="a",pool="default"}', values: 0x4 1x15}
    alert_rule_test:
      - {alertname: GavelWorkerTwins, eval_time: 4m}
      - alertname: GavelWorkerTwins
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, pool: default}
            exp_annotations: {summary: "Two processes have run with the key of one worker in pool default."}
  - interval: 1m
    input_series:
      - {series: 'gavel_version_info{job="gavel",instance="a",version="1.0.0"}', values: 1x1445}
      - {series: 'gavel_version_info{job="gavel",instance="b",version="1.1.0"}', values: 1x1445}
      - {series: 'gavel_version_info{job="gavel-2",instance="a",version="1.0.0"}', values: 1x1445}
      - {series: 'gavel_version_info{job="gavel-2",instance="b",version="1.0.0"}', values: 1x1445}
    alert_rule_test:
      - {alertname: GavelVersionsDiffer, eval_time: 1439m}
      - alertname: GavelVersionsDiffer
        eval_time: 1440m
        exp_alerts:
          - exp_labels: {severity: info, job: gavel}
            exp_annotations: {summary: "The nodes of gavel have run different versions for a day."}
  - interval: 1m
    input_series:
      - {series: 'gavel_raft_leader{job="gavel",instance="a"}', values: 1x20}
      - {series: 'gavel_raft_leader{job="gavel",instance="cut-off"}', values: 0x20}
      - {series: 'gavel_pool_can_build{job="gavel",instance="a",pool="refusing",answer="no"}', values: 0x4 1x15}
      - {series: 'gavel_pool_can_build{job="gavel",instance="a",pool="ailing",answer="waits"}', values: 0x4 1x15}
      - {series: 'gavel_workers{job="gavel",instance="a",pool="ailing",state="sick"}', values: 0x4 1x15}
      - {series: 'gavel_pool_can_build{job="gavel",instance="a",pool="stopped",answer="waits"}', values: 1x20}
      - {series: 'gavel_queued_builds{job="gavel",instance="a",pool="stopped"}', values: 0x4 2x15}
      - {series: 'gavel_pool_can_build{job="gavel",instance="a",pool="elastic",answer="waits"}', values: 1x20}
      - {series: 'gavel_queued_builds{job="gavel",instance="a",pool="elastic"}', values: 0x20}
      - {series: 'gavel_workers{job="gavel",instance="a",pool="elastic",state="sick"}', values: 0x20}
      - {series: 'gavel_pool_can_build{job="gavel",instance="cut-off",pool="elastic",answer="no"}', values: 1x20}
      - {series: 'gavel_pool_can_build{job="gavel",instance="a",pool="large",answer="yes"}', values: 1x20}
      - {series: 'gavel_pool_can_build{job="gavel",instance="a",pool="large",answer="no"}', values: 0x20}
      - {series: 'gavel_workers{job="gavel",instance="a",pool="large",state="sick"}', values: 1x20}
      - {series: 'gavel_pool_can_build{job="gavel",instance="cut-off",pool="large",answer="no"}', values: 1x20}
      - {series: 'gavel_pool_can_build{job="gavel",instance="a",pool="old",answer="closed"}', values: 1x20}
    alert_rule_test:
      - {alertname: GavelPoolCannotBuild, eval_time: 9m}
      - alertname: GavelPoolCannotBuild
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: gavel, pool: refusing}
            exp_annotations: {summary: "Pool refusing cannot build. gavel cluster status says why."}
          - exp_labels: {severity: critical, job: gavel, pool: ailing}
            exp_annotations: {summary: "Pool ailing cannot build. gavel cluster status says why."}
          - exp_labels: {severity: critical, job: gavel, pool: stopped}
            exp_annotations: {summary: "Pool stopped cannot build. gavel cluster status says why."}
  - interval: 1m
    input_series:
      - {series: 'gavel_worker_sick{job="gavel",instance="w",part="disk"}', values: 0x4 1x15}
      - {series: 'gavel_worker_sick{job="gavel",instance="w",part="engine"}', values: 0 1 0x18}
      - {series: 'gavel_sick_workers{job="gavel",instance="a",pool="default",part="disk"}', values: 0x4 1x15}
      - {series: 'gavel_sick_workers{job="gavel-sellers",instance="a",pool="default",part="engine"}', values: 0x4 1x15}
      - {series: 'gavel_sick_workers{job="gavel-sellers",instance="b",pool="default",part="engine"}', values: 0x4 1x15}
    alert_rule_test:
      - {alertname: GavelWorkerSick, eval_time: 6m}
      - alertname: GavelWorkerSick
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: gavel, instance: w, part: disk}
            exp_annotations: {summary: "w is sick and takes no work. Failed part: disk."}
          - exp_labels: {severity: warning, job: gavel-sellers, pool: default, part: engine}
            exp_annotations: {summary: "A worker of pool default is sick and takes no work. Failed part: engine."}
