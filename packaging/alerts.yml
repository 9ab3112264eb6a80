# Example Prometheus alert rules for quorumfs. They assume that one job, named quorumfs, scrapes all nodes of a cluster.
groups:
  - name: quorumfs
    rules:
      - alert: QuorumfsNoLeader
        expr: max by (job) (quorumfs_is_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster has no leader, so all operations are blocked.
      - alert: QuorumfsCommitsStalled
        expr: quorumfs_commit_stalled == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The leader cannot commit, so changes are blocked. Run quorumfs status to see why.
      - alert: QuorumfsNodeCloned
        expr: quorumfs_duplicate_id > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Two processes run as node {{ $value }}. Stop the copy.
      - alert: QuorumfsClockWrong
        expr: abs(quorumfs_clock_timestamp_seconds - timestamp(quorumfs_clock_timestamp_seconds)) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of node {{ $labels.node }} is wrong by more than a minute.
      - alert: QuorumfsNodeDown
        expr: up{job="quorumfs"} == 0 or quorumfs_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A node at {{ $labels.instance }} does not answer.
      - alert: QuorumfsPeerUnreachable
        expr: quorumfs_peer_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The leader cannot reach node {{ $labels.peer }}.
      - alert: QuorumfsPeerLagging
        expr: quorumfs_peer_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.peer }} lags far behind the leader.
      - alert: QuorumfsNodeFenced
        expr: quorumfs_fenced == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} is still being rebuilt.
      - alert: QuorumfsDataMissing
        expr: quorumfs_missing_bytes > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} lacks {{ $value | humanize1024 }}B of file data, which has fewer copies.
      - alert: QuorumfsCopiesMissing
        expr: quorumfs_data_short_bytes > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize1024 }}B of file data has fewer copies than it should."
      - alert: QuorumfsDataUnreachable
        expr: quorumfs_data_bytes{copies="0"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanize1024 }}B of file data has no reachable copy. Start the missing members."
      - alert: QuorumfsMoveBlocked
        expr: quorumfs_member_move_blocked == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The data of node {{ $labels.member }} cannot move. Run quorumfs status to see why.
      - alert: QuorumfsStoreFaulty
        expr: quorumfs_store_faulty == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} cannot use the disk {{ $labels.path }}. Run quorumfs status to see why.
      - alert: QuorumfsClusterFilling
        expr: quorumfs_cluster_available_bytes / quorumfs_cluster_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The filesystem is more than 90% full. Add a disk or a machine.
      - alert: QuorumfsNodeNotCatchingUp
        expr: quorumfs_behind_seconds >= 10 or quorumfs_receiving_snapshot == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} cannot catch up with the leader.
      - alert: QuorumfsFrequentElections
        expr: changes(quorumfs_term[15m]) > 4
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} sees frequent elections.
      - alert: QuorumfsSlowCommits
        expr: histogram_quantile(0.99, rate(quorumfs_commit_duration_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Commits on node {{ $labels.node }} are slow.
      - alert: QuorumfsDiskFilling
        expr: quorumfs_disk_available_bytes / quorumfs_disk_size_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of node {{ $labels.node }} is more than 90% full.
      - alert: QuorumfsDiskDamage
        expr: increase(quorumfs_repairs_total[1h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} repaired damaged data. Check its disk.
      - alert: QuorumfsScrubOverdue
        expr: time() - quorumfs_scrub_due_timestamp_seconds > 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The scrub of node {{ $labels.node }} is stuck or too slow for its interval.
      - alert: QuorumfsScrubTooSlow
        expr: quorumfs_scrub_estimate_seconds > quorumfs_scrub_interval_seconds
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A scrub of node {{ $labels.node }} cannot finish within its interval. Raise --scrub-rate or --scrub-interval.
      - alert: QuorumfsScrubUnrepaired
        expr: quorumfs_scrub_last_unrepaired_ranges > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Node {{ $labels.node }} has damage that its last scrub could not repair. Check its log.
      - alert: QuorumfsMemoryLow
        expr: quorumfs_memory_low > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Node {{ $labels.node }} is running out of memory. Its log names the limit.
      - alert: QuorumfsDataLost
        expr: quorumfs_lost_ranges > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: File data is lost. Run quorumfs status to list the files.
      - alert: QuorumfsCertificateExpiring
        expr: quorumfs_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The certificate of node {{ $labels.node }} expires within 30 days.
