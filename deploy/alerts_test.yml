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
