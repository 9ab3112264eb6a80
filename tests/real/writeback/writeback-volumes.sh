#!/usr/bin/env bash
# limit: 300
# An ordinary mount writes back in a volume with that option, and keeps every promise outside it.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1
cd "$WORK"
export QUORUMFS_CLUSTER=$D
local_changes() { q stats --json "$1" | python3 -c 'import json, sys; print(json.load(sys.stdin)["local_changes"])'; }
# defers POINT DIRECTORY succeeds if some of the changes there return before they are committed.
defers() {
    local before
    before=$(local_changes "$1")
    for name in {1..20}; do echo x >"$1/$2/probe$name"; done
    rm "$1/$2"/probe*
    (($(local_changes "$1") > before))
}

say "the option takes effect without a remount, and only in the volume"
q volume create /home
mkdir "$M/plain"
refute defers "$M" home
q volume set /home --writeback
defers "$M" home
refute defers "$M" plain
expect 0 '/home  \(write-back\)$' q volume list
expect 0 '"writeback": true' q volume list --json /home
expect 0 '^mode +write-back in volumes' q stats "$M"
expect 0 '/mnt  \(write-back in volumes\)' q status
expect 2 'cannot be combined' q volume set /home --writeback --no-writeback

say "one command gives it to a directory that has files"
mkdir "$M/existing"
echo letter >"$M/existing/letter"
q volume create /existing --writeback
until_ok 40 defers "$M" existing
q volume set /existing --no-writeback --dry-run
expect 0 '\(write-back\)' q volume list /existing

say "a mount can refuse it, and a mount of the volume alone obeys it"
for options in nowriteback sync dirsync cache=0; do
    mkdir "$options"
    q mount -o "$options" "$D" "$WORK/$options"
    refute defers "$options" home
    umount "$options"
done
mkdir alone
q mount "$D:/home" alone
until_ok 20 defers alone .
umount alone

say "it travels with clones, exports and backups, but a restore does not turn it on again"
echo letter >"$M/home/letter"
q volume clone /home /clone
q volume export >volumes.json
q backup --path /home home.tar
q restore --to /restored home.tar
for name in clone restored; do expect 0 '\(write-back\)' q volume list /$name; done
q volume set /home --no-writeback
q volume export >off.json
expect 0 '"exclusive_leases": 0' q stats --json "$M"
refute defers "$M" home
q restore --replace --to /home home.tar
expect 0 '"writeback": false' q volume list --json /home
q volume import <volumes.json
until_ok 40 defers "$M" home

say "an import turns it off too, and the status shows that"
q volume import <off.json
refute defers "$M" home
for name in existing clone restored; do q volume set /$name --no-writeback; done
refute grep write-back <(q status)
expect 1 'volume create. makes it one' q volume set /plain --writeback
q volume set /home --writeback

say "down waits for the changes of a mount that has the default mode"
second_mount
until_ok 40 defers m2 home
kill -STOP "$(<m2.pid)"
expect 1 'may hold unsaved changes.*nodes keep running' q down --dir "$D" --wait 200ms
kill -CONT "$(<m2.pid)"
q up --dir "$D"

say "turning it off fails while a silent mount may have changes"
until_ok 40 defers m2 home
echo last >m2/home/last
kill -STOP "$(<m2.pid)"
expect 1 'mount .*/m2 is silent' q volume import --timeout 2m <off.json
expect 1 'mount .*/m2 is silent' q volume set /home --no-writeback --timeout 2m
kill -CONT "$(<m2.pid)"
until_ok 40 sh -c "ls m2/home; '$QFS' volume set /home --no-writeback"
expect 0 '^last$' cat "$M/home/last"
umount m2

PYTHONPATH=$TOP/tests/real/restart:$TOP/tests/real/writeback:$PYTHONPATH /usr/bin/python3 -B -m unittest -v volumes
down
