#!/usr/bin/env bash
# limit: 700
# alone: yes
# show: yes
# tier: gate
# The key/value titles of the labs on real processes, disks and sockets, through a network that cuts, loses and delays.
exec "$(dirname "$QFS")/tests/lab/lab_real" --lab kv --jobs 9 --dir "$WORK/lab"
