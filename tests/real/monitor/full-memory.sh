#!/usr/bin/env bash
# limit: 900
# Law 9 under a real limit: full memory acts like a full disk. The long tier uses 1 GiB, of which half must be usable.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
limit=$(($(sized 160 1024) << 20)) usable=$(($(sized 44 512) << 20))
C=1=$(addr 1),2=$(addr 2),3=$(addr 3)
tuning=(--election "$ELECTION" --checkpoint 8M --trail 0)

# start N [OPTION...] runs a node.
start() {
    prlimit --data=$limit: --stack=$((1 << 20)): "$QFS" node --id "$1" --data "$D/n$1" --listen "$(addr "$1")" --cluster "$C" "${tuning[@]}" \
        "${@:2}" 2>>"$D/log/n$1" &
}
# fill DIRECTORY BYTES stores that much in attributes of user 2002, or stops at ENOSPC. It prints the amount.
fill() {
    mkdir -p "$M/$1"
    python3 -c 'import errno, os, sys, tempfile
done = 0
try:
    while done < int(sys.argv[2]):
        file = tempfile.mkstemp(dir=sys.argv[1])[0]
        os.chown(file, 2002, 2002)
        for i in range(16):
            os.setxattr(file, f"user.{i}", bytes(60000))
            done += 60000
        os.close(file)
except OSError as error:
    assert error.errno == errno.ENOSPC, error
print(done)' "$M/$1" "$2"
}
status_says() { { q status -C "$C" || true; } | grep -q "$1"; }
is_complete() { [ "$(field "$1" files) $(field "$1" standing)" = "$(field 1 files) voter" ]; }

mkdir -p "$D/log"
for n in 1 2 3; do start $n --new; done
healthy
mount_cluster "$M"
echo text >"$M/thesis"

say "a warning names the owner, and then growth fails"
stored=$(fill bob $((usable * 95 / 100)))
advises memory-filling "Delete files"
until_ok 60 status_says "the largest owners are user 2002"
stored=$((stored + $(fill bob $limit)))
((stored >= usable && stored < limit)) || die "it has stored $stored bytes"
# Returned leases and a restart shrink the map slightly, so the following steps need a margin.
budget=$(field 1 memory_budget) limit=$((limit - (2 << 20)))
for n in 1 2 3; do prlimit --pid "$(pid_of $n)" --data=$limit:; done
is_lowered() { q status -C "$C" --json | grep -Po '"map_limit": *\K\d+' | awk -v old="$budget" '$1 < old' | grep -q .; }
(set +o pipefail && until_ok 30 is_lowered)
expect 1 "No space left" touch "$M/more"
expect 1 "memory" q kv -C "$C" put key value
[ "$(stat -f -c %d "$M")" = 0 ] || die "df -i offers inodes"

say "all nodes restart, and one is rebuilt"
q snapshot create full -C "$C"
expect 1 "lack the memory" q volume create -C "$C" /bob --dry-run
expect 1 "lack the memory" q volume create -C "$C" /bob
q backup -C "$C" --path /bob bob.tar.zst
for n in 1 2 3; do end $n; done
rm -r "$D/n3"
for n in 1 2 3; do start $n; done
[ "$(cat "$M/thesis")" = text ]
until_ok 200 is_complete 3

say "the remedy frees the memory, and a restore stops at the budget"
advises memory-full "Delete files and the snapshots"
end 3
rm -r "$M/bob"
until_ok 60 status_says "the largest owners are snapshots"
status_says "; user 2002 has the largest share"
q quota set -C "$C" 2002 --size 1G
advises retained-exceeded "quota set --retained 0"
follow "quota set"
refute status_says retained-exceeded
q quota unset -C "$C" 2002
q snapshot delete full -C "$C"
fill other $((usable / 8))
expect 1 "[Nn]o space" q restore -C "$C" --to /restored bob.tar.zst

say "a member with a full map installs another full map"
filled=$(field 1 applied)
until (($(field 1 checkpoint) > filled && $(field 2 checkpoint) > filled)); do
    rm -r "$M/other"
    fill other $((usable / 10)) >/dev/null
done
start 3
until_ok 200 is_complete 3
[ "$(field 3 snapshots_installed)" -ge 1 ] || die "node 3 has caught up from the log"
rm -r "$M/restored" "$M/other"
resolved memory-full memory-filling

say "a smaller member is named"
for n in 1 2; do prlimit --pid "$(pid_of $n)" --data=$((2 * limit)):; done
fill bob $usable
advises memory-small "as much memory"
prlimit --pid "$(pid_of 3)" --data=$((2 * limit)):
resolved memory-small
refute grep "out of memory" "$D"/log/n?
umount "$M"
for n in 1 2 3; do end $n; done
