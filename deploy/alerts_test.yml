# promtool test rules deploy/alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 15s
tests:
  - name: all nodes go down after a minute
    interval: 15s
    input_series:
      - {series: 'up{job="typed-raft", instance="db1"}', values: 1x3 0x8}
      - {series: 'typed_raft_server_is_leader{job="typed-raft", instance="db1"}', values: 1x3 stale}
    alert_rule_test:
      - {eval_time: 45s, alertname: NobodyLeads, exp_alerts: []}
      - eval_time: 2m
        alertname: NobodyLeads
        exp_alerts:
          - exp_labels: {job: typed-raft, severity: critical}
            exp_annotations: {summary: "typed-raft has no leader: reads and writes fail."}
  - name: all pods are gone after a minute, and with them their targets
    interval: 15s
    input_series:
      - {series: 'up{job="typed-raft", instance="db1"}', values: 1x3 stale}
      - {series: 'typed_raft_server_is_leader{job="typed-raft", instance="db1"}', values: 1x3 stale}
    alert_rule_test:
      - {eval_time: 45s, alertname: NobodyLeads, exp_alerts: []}
      - eval_time: 10m
        alertname: NobodyLeads
        exp_alerts:
          - exp_labels: {job: typed-raft, severity: critical}
            exp_annotations: {summary: "typed-raft has no leader: reads and writes fail."}
  - name: the disk of a healthy voter is nearly full
    interval: 1m
    input_series:
      - {series: 'typed_raft_cluster_failure_tolerance{job="typed-raft", instance="db1"}', values: 0x10}
      - {series: 'typed_raft_disk_free_bytes{job="typed-raft", instance="db1"}', values: 0x10}
      - {series: 'typed_raft_cluster_member_healthy{job="typed-raft", instance="db1", member="0001"}', values: 1x10}
      - {series: 'typed_raft_cluster_member_healthy{job="typed-raft", instance="db1", member="0002"}', values: 1x10}
      - {series: 'typed_raft_cluster_member_healthy{job="typed-raft", instance="db1", member="0003"}', values: 1x10}
    alert_rule_test:
      - eval_time: 7m
        alertname: NoFailureTolerance
        exp_alerts:
          - exp_labels: {job: typed-raft, severity: critical}
            exp_annotations: {summary: "typed-raft cannot lose another node."}
  - name: a member freezes after a minute, and a certificate is overdue
    interval: 1m
    input_series:
      - {series: 'typed_raft_cluster_failure_tolerance{job="typed-raft", instance="db1"}', values: 1 0x9}
      - {series: 'typed_raft_cluster_member_healthy{job="typed-raft", instance="db1", member="0001"}', values: 1x10}
      - {series: 'typed_raft_cluster_member_healthy{job="typed-raft", instance="db1", member="0002"}', values: 1 0x9}
      - {series: 'typed_raft_cluster_failure_tolerance{job="single", instance="db9"}', values: 0x10}
      - {series: 'typed_raft_cluster_member_healthy{job="single", instance="db9", member="0001"}', values: 1x10}
      - {series: 'typed_raft_disk_free_bytes{job="single", instance="db9"}', values: 0x10}
      - {series: 'typed_raft_server_problem{job="single", instance="db9", problem="certificate_expiring"}', values: 1x10}
    alert_rule_test:
      - eval_time: 7m
        alertname: NoFailureTolerance
        exp_alerts:
          - exp_labels: {job: typed-raft, severity: critical}
            exp_annotations: {summary: "typed-raft cannot lose another node."}
      - eval_time: 3m
        alertname: MemberIsUnhealthy
        exp_alerts:
          - exp_labels: {job: typed-raft, member: "0002", severity: warning}
            exp_annotations: {summary: "Node 0002 is unreachable, behind, or cannot store writes."}
      - eval_time: 1m
        alertname: CertificateExpires
        exp_alerts:
          - exp_labels: {job: single, instance: db9, severity: warning}
            exp_annotations: {summary: "The certificate of db9 expires soon, or has expired."}
  - name: members with known and unknown lags, under a busy leader and an idle one
    interval: 1m
    input_series:
      - {series: 'typed_raft_server_proposals_committed_total{job="busy", instance="db1"}', values: 20000x10}
      - {series: 'typed_raft_server_member_lag_entries{job="busy", instance="db1", member="0002"}', values: 3x10}
      - {series: 'typed_raft_server_member_lag_entries{job="busy", instance="db1", member="0003"}', values: 15000x10}
      - {series: 'typed_raft_server_member_lag_entries{job="busy", instance="db1", member="0004"}', values: NaN NaN NaN NaN NaN NaN NaN NaN}
      - {series: 'typed_raft_server_proposals_committed_total{job="idle", instance="db1"}', values: 5x10}
      - {series: 'typed_raft_server_member_lag_entries{job="idle", instance="db1", member="0002"}', values: NaN NaN NaN NaN NaN NaN NaN NaN}
    alert_rule_test:
      - eval_time: 7m
        alertname: MemberIsBehind
        exp_alerts:
          - exp_labels: {job: busy, instance: db1, member: "0003", severity: warning}
            exp_annotations: {summary: "Node 0003 lags by more than 10,000 entries and is not catching up."}
          - exp_labels: {job: busy, instance: db1, member: "0004", severity: warning}
            exp_annotations: {summary: "Node 0004 lags by more than 10,000 entries and is not catching up."}
  - name: a quarantined node has stopped, and its peers name it
    interval: 1m
    input_series:
      - {series: 'typed_raft_cluster_member_quarantined{job="shop", instance="db1", member="0001"}', values: 0x5}
      - {series: 'typed_raft_cluster_member_quarantined{job="shop", instance="db1", member="0003"}', values: 1x5}
      - {series: 'typed_raft_cluster_member_quarantined{job="shop", instance="db2", member="0003"}', values: 1x5}
    alert_rule_test:
      - eval_time: 2m
        alertname: DataDiffers
        exp_alerts:
          - exp_labels: {job: shop, member: "0003", severity: critical}
            exp_annotations: {summary: "The data of 0003 differs from that of other nodes."}
  - name: a diverged node has stopped, one of its peers restarts, and it is replaced
    interval: 1m
    input_series:
      - {series: 'typed_raft_cluster_member_diverged{job="shop", instance="db1", member="0001"}', values: 0x8}
      - {series: 'typed_raft_cluster_member_diverged{job="shop", instance="db1", member="0003"}', values: 0 1 stale 1 1 stale}
      - {series: 'typed_raft_cluster_member_diverged{job="shop", instance="db2", member="0003"}', values: 0 1 1 1 1 stale}
    alert_rule_test:
      - {eval_time: 0m, alertname: WritesWereLost, exp_alerts: []}
      - eval_time: 2m
        alertname: WritesWereLost
        exp_alerts:
          - exp_labels: {job: shop, member: "0003", severity: critical}
            exp_annotations: {summary: "shop has lost committed writes. Keep the data directory of node 0003: it may be their only copy."}
      - {eval_time: 6m, alertname: WritesWereLost, exp_alerts: []}
  - name: one timer fails for good, and the others stop running
    interval: 1m
    input_series:
      - {series: 'typed_raft_objects_timers{job="shop", instance="db1", state="pending"}', values: 5x10}
      - {series: 'typed_raft_objects_timers{job="shop", instance="db1", state="failed"}', values: 0x2 1x8}
      - {series: 'typed_raft_objects_timer_delay_seconds{job="shop", instance="db1"}', values: 1+60x10}
    alert_rule_test:
      - {eval_time: 1m, alertname: TimersFail, exp_alerts: []}
      - {eval_time: 4m, alertname: TimersAreLate, exp_alerts: []}
      - eval_time: 4m
        alertname: TimersFail
        exp_alerts:
          - exp_labels: {job: shop, severity: warning}
            exp_annotations: {summary: "Timers of replicated objects in shop have failed for good."}
      - eval_time: 8m
        alertname: TimersAreLate
        exp_alerts:
          - exp_labels: {job: shop, severity: warning}
            exp_annotations: {summary: "Timers of replicated objects in shop are overdue."}
  - name: one archive is pruned, one is emptied beside a new one and gets a new base backup, and one gets none
    interval: 1m
    input_series:
      - {series: 'typed_raft_archiver_restorable_since_timestamp_seconds{job="old", archive="a"}', values: 1x9 100x10}
      - {series: 'typed_raft_archiver_restorable_since_timestamp_seconds{job="lost", archive="a"}', values: 1x8 0 600x9}
      - {series: 'typed_raft_archiver_restorable_since_timestamp_seconds{job="lost", archive="b"}', values: _x10 650x9}
      - {series: 'typed_raft_archive_restorable_since_timestamp_seconds{job="empty"}', values: 0x20}
      - {series: 'typed_raft_archiver_keep_seconds{job="old", archive="a"}', values: 400x20}
      - {series: 'typed_raft_archiver_keep_seconds{job="lost", archive="a"}', values: 400x20}
      - {series: 'typed_raft_archiver_keep_seconds{job="lost", archive="b"}', values: _x10 400x9}
      - {series: 'typed_raft_archive_age_seconds{job="old"}', values: 290x20}
      - {series: 'typed_raft_archive_interval_seconds{job="old"}', values: 300x20}
    alert_rule_test:
      - {eval_time: 12m, alertname: ArchiveIsBehind, exp_alerts: []}
      - eval_time: 12m
        alertname: ArchiveLostHistory
        exp_alerts:
          - exp_labels: {job: lost, archive: a, severity: warning}
            exp_annotations: {summary: "The archive a of lost has lost files or has a gap."}
      - eval_time: 12m
        alertname: ArchiveIsNotRestorable
        exp_alerts:
          - exp_labels: {job: empty, severity: warning}
            exp_annotations: {summary: "The archive of empty has no usable base backup."}
  - name: one archiver runs, one stops, and one stops while its nodes restart
    interval: 1m
    input_series:
      - {series: 'typed_raft_archive_age_seconds{job="current", instance="db1"}', values: 1x10}
      - {series: 'typed_raft_archive_age_seconds{job="stopped", instance="db2"}', values: 1+60x10}
      - {series: 'typed_raft_archive_age_seconds{job="restarted", instance="db3"}', values: 1 stale}
    alert_rule_test:
      - {eval_time: 4m, alertname: ArchiveIsBehind, exp_alerts: []}
      - eval_time: 8m
        alertname: ArchiveIsBehind
        exp_alerts:
          - exp_labels: {job: stopped, severity: warning}
            exp_annotations: {summary: "The archive of stopped lacks recent writes."}
          - exp_labels: {job: restarted, severity: warning}
            exp_annotations: {summary: "The archive of restarted lacks recent writes."}
  - name: a node is upgraded and replaced, and then all volumes are lost
    interval: 1m
    input_series:
      - {series: 'typed_raft_build_info{job="typed-raft", cluster="a", node="1", version="1"}', values: 1x2 stale}
      - {series: 'typed_raft_build_info{job="typed-raft", cluster="a", node="4", version="2"}', values: _x3 1x2 stale}
      - {series: 'typed_raft_build_info{job="typed-raft", cluster="b", node="1", version="2"}', values: _x20 1x2}
    alert_rule_test:
      - {eval_time: 19m, alertname: ClusterWasReplaced, exp_alerts: []}
      - eval_time: 21m
        alertname: ClusterWasReplaced
        exp_alerts:
          - exp_labels: {job: typed-raft, severity: critical}
            exp_annotations: {summary: "typed-raft has a new cluster ID: its earlier data may be missing."}
