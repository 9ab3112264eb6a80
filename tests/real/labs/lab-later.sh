#!/usr/bin/env bash
# limit: 700
# alone: yes
# show: yes
# tier: gate
# Titles of the labs' later editions on real processes: bytes of RPCs, speed, linearizability under faults.
# lab_real starts tests/lab/raft_node.
exec "$(dirname "$QFS")/tests/lab/lab_real" --lab later --dir "$WORK/lab"
