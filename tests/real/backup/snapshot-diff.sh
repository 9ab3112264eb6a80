#!/usr/bin/env bash
# limit: 400
# `snapshot diff` agrees with a walk of both trees, and its traffic does not follow their size.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster --writeback node
export QUORUMFS_CLUSTER=$C
q volume create /team
q volume create /scratch --no-snapshots
python3 "$TOP/tests/real/backup/snapshot_diff.py" "$M" "$(sized 8 40)"

say "the cost follows the change, also for a confined identity"
mkdir -p "$M/team/many" "$M/team/old/sub"
(cd "$M/team/many" && seq "$(sized 6000 20000)" | xargs touch)
touch "$M"/team/old/{edited,same,sub/moved}
q snapshot create large
q cert issue --ca "$C/tls" --name tenant --role read-only --volume /team --out tenant.pem
loopback_bytes() { awk '$1 == "lo:" { print $2 }' /proc/net/dev; }
# cheaply OUTPUT ARGUMENT...
cheaply() {
    local before bytes
    before=$(loopback_bytes)
    diff <(printf %b "$1") <(q snapshot diff large "${@:2}" || echo failed)
    bytes=$(($(loopback_bytes) - before))
    say "$bytes bytes"
    ((bytes < 50000))
}
find "$M/scratch" -mindepth 1 -delete
cheaply ""
echo x | tee "$M/secret" >"$M/team/many/7"
cheaply "A secret\nM team/many/7\n"
cheaply "M many/7\n" -C "$(addr 1)" --identity tenant.pem

say "renames"
echo x >"$M/team/old/edited"
mv "$M/team/old" "$M/team/new"
mv "$M/team/new/sub/moved" "$M/team/out"
cheaply "M many/7\nR old/ -> new/\nM new/edited\nR old/sub/moved -> out\n" --path /team --renames

say "a change of many files spans several pages"
rm -r "$M"/team/many/*
[ "$(q snapshot diff large --path /team/many | sort -u | grep -c '^D ')" = "$(sized 6000 20000)" ]

say "--when-full and the schedule leave each other alone"
expect 0 "weekly 4 --when-full keep$" q snapshot schedule --when-full keep
expect 0 "^schedule: --daily 3 --when-full keep$" q snapshot schedule --daily 3
expect 0 '"when_full": "keep"' q snapshot list --json
expect 0 "^schedule: --daily 3 --when-full delete$" q snapshot schedule --when-full delete
expect 0 "^schedule: --daily 3$" q snapshot schedule --when-full keep-day
