# For `promtool test rules`: no alert fires during 30 healthy minutes, and each fault fires one during 30 bad ones.
rule_files: [../../../packaging/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="quorumfs"}', values: 1+0x30 0+0x30}
      - {series: 'quorumfs_is_leader', values: 1+0x30 0+0x30}
      - {series: 'quorumfs_term', values: 1+0x30 1+1x30}
      - {series: 'quorumfs_commit_duration_seconds_bucket{le="0.004"}', values: 0+10x30 300+0x30}
      - {series: 'quorumfs_commit_duration_seconds_bucket{le="1.024"}', values: 0+10x30 310+10x30}
      - {series: 'quorumfs_commit_duration_seconds_bucket{le="+Inf"}', values: 0+10x30 310+10x30}
      - {series: 'quorumfs_problem{instance="a", code="no-quorum", subject="cluster"}', values: _x31 1+0x30}
      - {series: 'quorumfs_problem{instance="a", code="disk-errors", subject="node 3 disk /a"}', values: _x31 1+0x30}
      - {series: 'quorumfs_problem{instance="b", code="disk-errors", subject="node 3 disk /a"}', values: _x31 1+0x30}
      - {series: 'quorumfs_problem{instance="a", code="disk-errors", subject="node 3 disk /b"}', values: _x31 1+0x30}
      - {series: 'quorumfs_problem{instance="a", code="link-slow", subject="node 2"}', values: _x31 1+0x30}
      - {series: 'quorumfs_problem{instance="a", code="node-forked", subject="node 1"}', values: _x31 1+0x30}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 60m, exp_samples: [{labels: '{}', value: 8}]}
  - interval: 1m
    input_series:
      - {series: 'quorumfs_problem{job="quorumfs", node="3", code="node-down", subject="node 3"}', values: 1+0x30}
      - {series: 'quorumfs_host_info{job="quorumfs", node="2", host="attic"}', values: 1+0x30}
      - {series: 'quorumfs_host_info{job="quorumfs", node="3", host="cellar"}', values: 1+0x30}
    alert_rule_test:
      - eval_time: 30m
        alertname: QuorumfsNodeDown
        exp_alerts:
          - exp_labels: {job: quorumfs, node: "3", code: node-down, subject: node 3, severity: warning}
            exp_annotations: {summary: "node 3 on cellar: node-down. Run quorumfs status for the details and the remedy."}
