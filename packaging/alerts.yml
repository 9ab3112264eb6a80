# Example Prometheus alert rules for quorumfs. They assume that one job, named quorumfs, scrapes all nodes of a cluster.
#
# The nodes decide what is a problem, exactly as `quorumfs status` does. These rules only choose names, delays and
# severities. PROBLEMS.md explains each code.
groups:
  - name: quorumfs
    rules:
      - alert: QuorumfsNoLeader
        expr: max by (job, node, code, subject) (quorumfs_problem{code="no-quorum"}) unless on (job) quorumfs_is_leader == 1
        for: 1m
        labels: {severity: critical}
        annotations: &problem
          summary: >-
            {{ $labels.subject }}{{ with printf "quorumfs_host_info{job=%q,node=%q}" $labels.job $labels.node | query }}
            on {{ . | first | label "host" }}{{ end }}: {{ $labels.code }}. Run quorumfs status for the details and the remedy.
      - alert: QuorumfsCommitsStalled
        expr: max by (job, node, code, subject) (quorumfs_problem{code="commits-stalled"})
        for: 1m
        labels: {severity: critical}
        annotations: *problem
      - alert: QuorumfsNodeCloned
        expr: max by (job, node, code, subject) (quorumfs_problem{code="node-cloned"})
        for: 1m
        labels: {severity: critical}
        annotations: *problem
      - alert: QuorumfsClockWrong
        expr: max by (job, node, code, subject) (quorumfs_problem{code="clock-wrong"})
        for: 5m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsNodeDown
        expr: max by (job, node, code, subject) (quorumfs_problem{code="node-down"})
          or label_replace(label_replace(up{job="quorumfs"} == 0, "code", "scrape-failed", "", ""), "subject", "$1", "instance", "(.*)")
        for: 2m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsPeerUnreachable
        expr: max by (job, node, code, subject) (quorumfs_problem{code="node-cut-off"})
        for: 2m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsPeerLagging
        expr: max by (job, node, code, subject) (quorumfs_problem{code="node-lagging"})
        for: 5m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsNodeFenced
        expr: max by (job, node, code, subject) (quorumfs_problem{code="node-rebuilding"})
        for: 15m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsDataMissing
        expr: max by (job, node, code, subject) (quorumfs_problem{code="node-catching-up"})
        for: 15m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsCopiesMissing
        expr: max by (job, node, code, subject) (quorumfs_problem{code="copies-missing"})
        for: 15m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsDataUnreachable
        expr: max by (job, node, code, subject) (quorumfs_problem{code="data-unreachable"})
        for: 1m
        labels: {severity: critical}
        annotations: *problem
      - alert: QuorumfsMoveBlocked
        expr: max by (job, node, code, subject) (quorumfs_problem{code="move-stuck"})
        for: 15m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsStoreFaulty
        expr: max by (job, node, code, subject) (quorumfs_problem{code="disk-faulty"})
        for: 2m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsClusterFull
        expr: max by (job, node, code, subject) (quorumfs_problem{code="cluster-full"})
        for: 1m
        labels: {severity: critical}
        annotations: *problem
      - alert: QuorumfsClusterFilling
        expr: max by (job, node, code, subject) (quorumfs_problem{code="cluster-filling"})
        for: 5m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsNodeNotCatchingUp
        expr: max by (job, node, code, subject) (quorumfs_problem{code="fetch-stalled"})
        for: 15m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsDiskFilling
        expr: max by (job, node, code, subject) (quorumfs_problem{code="disk-filling"})
        for: 5m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsDiskDamage
        expr: max by (job, node, code, subject) (quorumfs_problem{code="disk-errors"})
        for: 1m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsScrubOverdue
        expr: max by (job, node, code, subject) (quorumfs_problem{code="scrub-overdue"})
        for: 10m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsScrubTooSlow
        expr: max by (job, node, code, subject) (quorumfs_problem{code="scrub-too-slow"})
        for: 10m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsScrubUnrepaired
        expr: max by (job, node, code, subject) (quorumfs_problem{code="scrub-unrepaired"})
        for: 1m
        labels: {severity: critical}
        annotations: *problem
      - alert: QuorumfsMemoryLow
        expr: max by (job, node, code, subject) (quorumfs_problem{code="memory-low"})
        for: 5m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsDataLost
        expr: max by (job, node, code, subject) (quorumfs_problem{code="data-lost"})
        for: 1m
        labels: {severity: critical}
        annotations: *problem
      - alert: QuorumfsCertificateExpiring
        expr: max by (job, node, code, subject) (quorumfs_problem{code="certificate-due"})
        for: 10m
        labels: {severity: warning}
        annotations: *problem
      - alert: QuorumfsHistoryForked
        expr: max by (job, node, code, subject) (quorumfs_problem{code="node-forked"})
        for: 1m
        labels: {severity: critical}
        annotations: *problem
      # This rule covers every other code, including those of later releases.
      - alert: QuorumfsProblem
        expr: max by (job, node, code, subject) (quorumfs_problem{
          code!~"no-quorum|commits-stalled|node-cloned|clock-wrong|node-down|node-cut-off",
          code!~"node-lagging|node-rebuilding|node-catching-up|copies-missing|data-unreachable|move-stuck",
          code!~"disk-faulty|cluster-filling|fetch-stalled|disk-filling|disk-errors|scrub-overdue",
          code!~"scrub-too-slow|scrub-unrepaired|memory-low|data-lost|certificate-due|node-forked|cluster-full"})
        for: 5m
        labels: {severity: warning}
        annotations: *problem
      # These two need the history that only Prometheus has.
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
