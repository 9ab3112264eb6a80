#!/usr/bin/env bash
# limit: 400
# The guide to a full cluster works as written.
# shellcheck source=tests/real/lib/guides.sh
. "$TOP/tests/real/lib/guides.sh"
for n in 1 2 3; do plug_in $n /srv/ssd 300M; done
form_cluster --data /srv/ssd/quorumfs
on 1 "cd /mnt/quorumfs; mkdir videos documents; dd if=/dev/urandom of=documents/archive bs=1M count=20"
expect 1 "No space left" on 1 "dd if=/dev/urandom of=/mnt/quorumfs/videos/camera.mp4 bs=1M"
on 1 "quorumfs snapshot create before-cleanup"
guide full-cluster
