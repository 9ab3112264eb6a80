#!/usr/bin/env bash
# limit: 300
# tier: gate
# The snapshots and schedules of volumes, the clones, the parity volume and the pid lock that release 0.13.0 wrote are
# taken over. What its killed commands have left is never taken for complete, and can be finished.
# shellcheck source=tests/real/lib/volume_fixture.sh
. "$TOP/tests/real/lib/volume_fixture.sh"
tar -xJf "$TOP/tests/fixtures/volumes-0.13.0.tar.xz" -C /run
R=/run/record
has_switched() { q status --json | grep '"format_level": "0.15'; }
up
until_ok 30 has_switched
cut -d' ' -f1 $R/listings | uniq | while read -r path; do listing "$M/$path" | sed "s|^|$path |"; done | diff $R/listings -
q volume export | jq --exit-status --slurpfile old $R/volumes.json '.volumes | contains($old[0].volumes)'
expect 0 'weekly' q snapshot schedule

say "the films are read without any one member"
q parity --json | jq --exit-status '.scope == "volumes" and .coded_bytes > 1500000'
for n in 1 2 3; do
    kill_node $n
    for film in 1 2 3 4; do q kv --timeout 60s get films/$film | cmp - <(yes "film $film" | head -c 500K); done
    up >/dev/null
done

say "the pid lock ends with the session of its mount"
until_ok 90 rm "$M/server.pid"

say "the unfinished rollback, clone and undelete"
mkdir service
expect 1 'is unfinished.*volume rollback' q mount -o exclusive "$D:/half" service
q volume rollback /half whole
refute test -e "$M/drafted"
q volume clone /many /drafted
q undelete --from twin /plain/tree
for path in half drafted plain; do files "$M/$path/tree" | diff $R/tree -; done
q volume list --json | jq --exit-status 'all(.volumes[]; .unfinished | not)'

say "the backups restore"
q restore --to /full $R/twin.tar
q restore --to /chain $R/twin.tar $R/later.tar
files "$M/full" | diff $R/files-twin -
files "$M/chain" | diff $R/files-later -
down
