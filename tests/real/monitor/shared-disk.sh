#!/usr/bin/env bash
# tier: gate
# The three nodes of `up` share one disk, so the cluster's size is a third of it, like its free space. With the whole disk
# as the size, an empty cluster would be reported as nearly full.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
mkdir "$D"
mount -t tmpfs -o size=3G,mode=755 none "$D"
up --no-mount >/dev/null
has_a_third() { q status -C "$D" | grep 'the cluster has .* free of 1\.0G'; }
until_ok 30 has_a_third
