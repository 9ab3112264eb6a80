#!/usr/bin/env bash
# limit: 300
# A program that overwrites a well-filled cluster fails before the originals are gone, and health says what to do.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
tuning=(--segment 1M --trail 1M --checkpoint 2M)
make_cluster --by-hand node,size=60M
export QUORUMFS_CLUSTER=$C
free() { df -m --output=avail "$M" | tail -1; }
overwrite() {
    for n in $(seq "$count"); do
        dd if=/dev/urandom of="$M/$n" bs=1M count=1 iflag=fullblock conv=notrunc,fsync status=none || return
    done
}
has_scheduled() { [ "$(q snapshot list | grep -cE '^(hourly|daily|weekly)-')" -ge 3 ]; }

count=$(($(free) * 7 / 10))
overwrite
(cd "$M" && sha256sum -- *) >"$WORK/sums"
expect 0 '^schedule: --hourly 24 --daily 7 --weekly 4$' q snapshot schedule --hourly 24 --daily 7 --weekly 4
expect 0 '"when_full": "keep-day"' q snapshot list --json
until_ok 30 has_scheduled
before=$(free)

say "the overwrite fails, the originals stay, and df counts their space"
expect 1 "No space left" overwrite
expect 1 "keeps a day of history; the leader gives that space up by 2" q status --check
(cd "$M"/.snapshots/weekly-* && sha256sum --quiet -c "$WORK/sums")
(($(free) > before * 2 / 3)) || die "df has fallen from $before to $(free) MiB"

say "the advice shows the changes, and lets the writes continue"
advises cluster-full "snapshot delete"
expect 0 '^M 1$' follow "snapshot diff"
follow "snapshot delete"
overwrite
resolved cluster-full
