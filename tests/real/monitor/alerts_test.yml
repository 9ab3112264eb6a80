# For `promtool test rules`: no alert fires during 30 healthy minutes, and all of them fire during 30 bad ones.
rule_files: [../../../packaging/alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="quorumfs"}', values: 1+0x30 0+0x30}
      - {series: 'quorumfs_is_leader', values: 1+0x30 0+0x30}
      - {series: 'quorumfs_peer_up', values: 1+0x30 0+0x30}
      - {series: 'quorumfs_peer_lag_entries', values: 5+0x30 20000+0x30}
      - {series: 'quorumfs_fenced', values: 0+0x30 1+0x30}
      - {series: 'quorumfs_missing_bytes', values: 0+0x30 5000+0x30}
      - {series: 'quorumfs_data_short_bytes', values: 0+0x30 5000+0x30}
      - {series: 'quorumfs_data_bytes{copies="0"}', values: 0+0x30 5000+0x30}
      - {series: 'quorumfs_data_bytes{copies="3"}', values: 5000+0x60}
      - {series: 'quorumfs_member_move_blocked', values: 0+0x30 1+0x30}
      - {series: 'quorumfs_store_faulty', values: 0+0x30 1+0x30}
      - {series: 'quorumfs_cluster_size_bytes', values: 100+0x60}
      - {series: 'quorumfs_cluster_available_bytes', values: 50+0x30 5+0x30}
      - {series: 'quorumfs_behind_seconds', values: 2+0x30 60+0x30}
      - {series: 'quorumfs_term', values: 1+0x30 1+1x30}
      - {series: 'quorumfs_commit_duration_seconds_bucket{le="0.004"}', values: 0+10x30 300+0x30}
      - {series: 'quorumfs_commit_duration_seconds_bucket{le="1.024"}', values: 0+10x30 310+10x30}
      - {series: 'quorumfs_commit_duration_seconds_bucket{le="+Inf"}', values: 0+10x30 310+10x30}
      - {series: 'quorumfs_disk_size_bytes', values: 100+0x30 100+0x30}
      - {series: 'quorumfs_disk_available_bytes', values: 50+0x30 5+0x30}
      - {series: 'quorumfs_repairs_total', values: 0+0x30 1+0x30}
      - {series: 'quorumfs_scrub_due_timestamp_seconds', values: 0+0x30 -90000+0x30}
      - {series: 'quorumfs_scrub_interval_seconds', values: 600+0x30 600+0x30}
      - {series: 'quorumfs_scrub_estimate_seconds', values: 500+0x30 700+0x30}
      - {series: 'quorumfs_scrub_last_unrepaired_ranges', values: 0+0x30 1+0x30}
      - {series: 'quorumfs_memory_low', values: 0+0x30 1+0x30}
      - {series: 'quorumfs_lost_ranges', values: 0+0x30 1+0x30}
      - {series: 'quorumfs_certificate_expiry_timestamp_seconds', values: 9000000+0x30 90000+0x30}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 60m, exp_samples: [{labels: '{}', value: 22}]}
