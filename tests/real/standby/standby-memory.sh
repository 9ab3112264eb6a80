#!/usr/bin/env bash
# limit: 400
# A push stops at the standby's memory budget, says why, keeps the last copy, and continues after either remedy.
# shellcheck source=tests/real/lib/sites.sh
. "$TOP/tests/real/lib/sites.sh"
make_cluster node
connect_sites 1
echo text >"$M/thesis"
make_standby
copy_now
token=$(q standby demote -C "$C")
vault standby promote
vault standby push "$token" --via $GATEWAY
vault snapshot create
vault standby sync

receiver=$(<"$C/n1/lock")
prlimit --pid "$receiver" --data=$((160 << 20)):
has_small_budget() { (($(field 1 memory_budget) < 50 << 20)); }
until_ok 60 has_small_budget

overfill() {
    python3 -c 'import os, sys
for name in range(80):
    with open(f"{sys.argv[1]}/{name}", "w") as file:
        for i in range(16):
            os.setxattr(file.fileno(), f"user.{i}", bytes(60000))' "$V/mnt"
    vault snapshot create large
    expect 1 'is full.*memory' vault standby sync
    advises memory-full "Delete files.*more memory"
    (($(field 1 map_bytes) < 56 << 20)) || die "the import has exceeded the budget"
    expect 0 '^text$' cat "$M/latest/thesis"
}

say "the files are deleted at the source"
overfill
rm "$V"/mnt/{1..79}
vault snapshot delete large
vault snapshot create
until_ok 90 vault standby sync
until_ok 30 test -e "$M/latest/0"
resolved memory-full

say "the standby gets more memory"
overfill
prlimit --pid "$receiver" --data=unlimited:
until_ok 90 vault standby sync
until_ok 30 test -e "$M/latest/79"
attributes() { (cd "$1" && getfattr --dump --encoding=hex {0..79} | cksum); }
[ "$(attributes "$M/latest")" = "$(attributes "$V/mnt")" ] || die "the copy differs"
resolved memory-full
kill -0 "$receiver"
