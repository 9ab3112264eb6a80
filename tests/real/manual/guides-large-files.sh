#!/usr/bin/env bash
# limit: 400
# The guide to large files works as written.
# shellcheck source=tests/real/lib/guides.sh
. "$TOP/tests/real/lib/guides.sh"
for n in 1 2 3 4; do plug_in $n /srv/ssd 400M; done
form_cluster --data /srv/ssd/quorumfs
on 1 "cd /mnt/quorumfs; mkdir films documents; head -c 2M /dev/urandom >documents/thesis"
for n in $(seq 6); do on 1 "head -c 10M /dev/urandom >/mnt/quorumfs/films/$n"; done
on 4 "quorumfs init --standby --data /srv/ssd/quorumfs $(on 1 "quorumfs token create --standby 2>/dev/null")"
on 1 "quorumfs snapshot create before"
on 4 "quorumfs standby sync"
guide large-files
on 2 "diff -r /mnt/quorumfs/films /mnt/quorumfs/.snapshots/before/films"
