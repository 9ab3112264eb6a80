#!/usr/bin/env bash
# limit: 700
# alone: yes
# show: yes
# tier: gate
# The Raft titles of the labs on real processes, disks and sockets, through a network that cuts, loses and delays.
# lab_real starts tests/lab/raft_node.
exec "$(dirname "$QFS")/tests/lab/lab_real" --lab raft --jobs 9 --dir "$WORK/lab"
