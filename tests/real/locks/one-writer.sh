#!/usr/bin/env bash
# limit: 240
# Everybody but the holder of a volume is refused and told its name, and health reports a holder that stays silent. A killed restore
# leaves its volume unfinished. An exclusive mount ends when it loses a change, and after `recover`.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/exclusive.sh
. "$TOP/tests/real/lib/exclusive.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
C=1=$(addr 1)
export QUORUMFS_CLUSTER=$C
node 1 --cluster "$C" --new --election 200ms
mkdir all
q mount --log "$WORK/all.log" "$C" "$WORK/all"
for name in db gone empty; do q volume create --absolute /$name; done
field_of() { q volume list --absolute "$1" --json | jq -r ".volumes[0].$2"; }
is() { [ "$(field_of "$1" "$2")" = "$3" ]; }

own gone /gone
own empty /empty
for name in gone empty; do kill_for_good "$(cat $name.pid)" && umount -l $name; done

say "other writers"
own a /db
echo first >a/rows
holder="$(hostname):$WORK/a"
expect 1 'Read-only' tee -a all/db/rows <<<second
until_ok 5 grep -F "volume /db was refused, because '$holder' holds it" all.log
expect 1 "held by '$holder'" q kv put db/rows second
expect 1 "held by '$holder'" q volume set --absolute /db --exclusive
expect 2 'cannot be combined' q volume set --absolute /db --exclusive --shared
expect 0 '^first$' cat all/db/rows
q backup --path /db db.tar
is /db holder_silent false || die "a live holder is listed as silent"

say "a dead holder does not block a removal"
until_ok 20 is /empty holder_silent true
expect 0 'held by .*/empty, which is silent' q volume list
q volume delete --absolute /empty

say "a killed restore"
q volume create --absolute /source --exclusive
head -c 20M /dev/urandom >all/source/large
q backup --path /source source.tar
mkfifo pipe
"$QFS" restore - --to /copy <pipe &
restore=$!
exec 3>pipe
head -c 10M source.tar >&3
until_ok 20 sh -c "'$QFS' volume list --absolute /copy | grep 'unfinished.*held by .*quorumfs restore'"
expect 1 "quorumfs restore \(process $restore\)" own b /copy
kill -9 $restore
exec 3>&-
until_ok 20 is /copy holder_silent true
expect 1 'is unfinished: a restore into /copy has not ended' own b /copy

say "health"
QFS_DEADLINE_FACTOR=$((2 * ${QFS_DEADLINE_FACTOR:-1})) advises holder-silent 'volume release'
expect 0 "volume /gone is down: its holder $(hostname):$WORK/gone stays silent" sh -c "'$QFS' status; true"
follow 'volume release'
holder_is /gone
advises volume-unfinished 'volume release'
expect 1 'is unfinished' q volume release --absolute /copy
follow 'volume release'
resolved holder-silent volume-unfinished
own b /copy
umount b
until_ok 5 holder_is /copy
rm -f all/copy/*
q volume delete --absolute /copy
q restore source.tar --to /copy
own b /copy
cmp b/large all/source/large
umount b

say "a lost change ends the mount"
q volume create --absolute /moved
own w /moved -o writeback
# A busy machine needs more changes before the mount gets its lease.
writes_back() {
    touch w/early$RANDOM.{1..10} && q stats --json w | jq -e '.local_changes >= 10 and .exclusive_leases > 0'
}
until_ok 30 writes_back
end 1
within 5 touch w/unsent
kill -STOP "$(cat w.pid)"
node 1 --election 200ms
# A label is the only change that others may make to a held volume.
q volume export -C "$C" | jq '.volumes |= map(select(.path == "/moved") | .claim = "label")' | q volume import -C "$C"
kill -CONT "$(cat w.pid)"
has_ended w
expect 0 'has lost a change' cat w.log

say "so does a recovery"
umount all
kill "$(pid_of 1)"
wait "$(pid_of 1)" || true
q recover --from-survivor "$D/n1" --address "$(addr 1)" --yes
node 1 --election 200ms
has_ended a
expect 0 'another cluster' cat a.log
