#!/usr/bin/env bash
# limit: 300
# tier: gate
# A user who rewrites a file on a filling cluster is named and stopped, and another user's deleted file stays.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
. "$TOP/tests/real/lib/remedy.sh"
. "$TOP/tests/real/lib/quotas.sh"
isolate
mkdir -p "$D"
mount -t tmpfs -o size=400M,mode=700 disk "$D"
up --nodes 1
q volume create "$M/bob" --size 40M
make_homes
cd "$M"
has_snapshot_of() { cat .snapshots/*/"$1" 2>/dev/null | grep -qx "$2"; }
echo thesis | ann tee ann/thesis
q snapshot schedule -C "$C" --every 1s --keep 999 --when-full delete
until_ok 30 has_snapshot_of ann/thesis thesis
rm ann/thesis
quota set --default --size 40M

say "the size limit also bounds the old versions"
versions=0
while fill bob bob/checkpoint 30 2>"$WORK/error"; do
    ((++versions < 20)) || die "nothing has stopped the writer"
    echo $versions >version
    until_ok 30 has_snapshot_of version $versions
done
grep 'quota exceeded' "$WORK/error"
((versions > 3)) || die "the limit has applied to a nearly empty cluster"
has_snapshot_of ann/thesis thesis
fill ann ann/notes 1
q snapshot schedule -C "$C" --every 1h --keep 999 --when-full delete

say "du, quota and the warnings name the cause"
retained=$(listed user $BOB retained_bytes)
((retained >= versions * 30 << 20)) || die "$versions versions count as only $retained bytes"
expect 0 "^$retained\$" listed volume /bob retained_bytes
expect 0 "user $BOB  .cannot write" own_quota bob bob
expect 0 "[0-9]M +- +of the user $BOB" q du -C "$C"
grep 'in the volume /bob' <<<"$said"
q du -C "$C" --json | jq -e ".retained[] | select(.kind == \"user\" and .id == $BOB) | .bytes == $retained"
in_snapshots=$(q status -C "$C" --json | jq '.members[0].free_snapshot_bytes')
fallocate -l $(($(df --output=avail . | tail -1) - in_snapshots / 1024 - 20000))K reserved
advises cluster-filling "--retained.*--no-scheduled-snapshots"
q status -C "$C" | grep -E "full.*snapshots retain .* user $BOB and .* volume /bob"

say "a volume has no such limit until it is set"
for command in "quota set" "volume set"; do
    advises retained-exceeded "$command"
    expect 1 'quota exceeded' fill bob bob/small 1
    follow "$command"
    resolved retained-exceeded
    fill bob bob/small 1
    q volume set "$M/bob" --retained 40M
done
