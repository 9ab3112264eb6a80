#!/usr/bin/env bash
# limit: 400
# Tasks, `lock` and `kv watch` follow all processes of a command, let them finish, and stop them all when they must.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1
cd "$M"
QUORUMFS_CLUSTER=$D python3 "$TOP/tests/real/locks/supervised.py"
