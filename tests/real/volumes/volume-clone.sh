#!/usr/bin/env bash
# limit: 300
# writeback: yes
# A clone is a volume with the files and settings of its source. It is whole or absent, and health names an abandoned one.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/exclusive.sh
. "$TOP/tests/real/lib/exclusive.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C
quorumfs() { q "$@"; }
volumes() { q volume list --json | jq -r '.volumes[].path' | xargs; }
settings() { q volume list "$1" --json | jq -c '.volumes[] | del(.path, .id, .holder, .holder_silent, .unlinked_bytes)'; }
is_copy() { diff <(listing "$1"; stat -c '%a %u %g' "$1") <(listing "$2"; stat -c '%a %u %g' "$2"); }
has_no_temporary_snapshot() { q snapshot list --volume /db >listed; refute grep clone- listed; }
q volume create /db --exclusive --no-scheduled-snapshots --size 100M --files 9000
mkdir "$M/db/tables"
seq 100000 >"$M/db/tables/orders"
ln "$M/db/tables/orders" "$M/db/link"
chown 1234:5678 "$M/db"
chmod 750 "$M/db"
setfattr -n trusted.quorumfs.claim -v 'bound default/db' "$M/db"
q snapshot create before-upgrade --volume /db

say "the examples of the manual, while a service holds the source"
own service /db
echo later >service/journal
manual_example SNAPSHOTS Clones | sed "s|/mnt/quorumfs|$M|g" >example
# shellcheck source=/dev/null
. example
is_copy service "$M/db-test"
is_copy service/.snapshots/before-upgrade "$M/db-old"
[ "$(settings /db)" = "$(settings /db-test)" ] || die "the settings differ: $(settings /db-test)"
expect 1 'No such attribute' getfattr -n trusted.quorumfs.claim "$M/db-test"
has_no_temporary_snapshot
own test /db-test
echo changed >test/link
expect 0 '^100000 changed$' xargs < <(tail -qn1 service/link test/tables/orders)
umount test service
until_ok 20 holder_is /db

say "undelete --to gives a volume too"
q undelete --from before-upgrade --to /db-copy /db
is_copy "$M/db-old" "$M/db-copy"
[ "$(settings /db-old)" = "$(settings /db-copy)" ] || die "the settings differ: $(settings /db-copy)"
expect 1 'No such attribute' getfattr -n trusted.quorumfs.claim "$M/db-copy"
q undelete --from before-upgrade --to /db-copy/inner /db
q volume create /shared
expect 1 'lacks --exclusive.*do not nest.*add --files-only' q undelete --from before-upgrade --to /shared/inner /db
refute test -e "$M/shared/inner"
q undelete --files-only --from before-upgrade --to /shared/inner /db
is_copy "$M/db-old" "$M/shared/inner"

say "no copy opens a file that has been closed since"
chmod go= "$M/db/link"
expect 1 "'/db/link' has been closed.*mkdir -m 700" q volume clone /db /reopened --from before-upgrade
expect 1 "'/db/link' has been closed.*mkdir -m 700" q undelete --from before-upgrade --to /reopened /db
refute test -e "$M/reopened"
chmod 644 "$M/db/link"
setfacl -m u:4321:- "$M/db/link"
expect 1 "'/db/link' has been closed" q volume clone /db /reopened --from before-upgrade
mkdir -m 700 "$M/closed"
q volume clone /db /closed/db --from before-upgrade
is_copy "$M/db-old" "$M/closed/db"
setfacl -b "$M/db/link"

say "a refusal leaves nothing"
q volume create /scratch --no-snapshots
q volume create /private/secrets
chmod 700 "$M/private"
touch "$M/private/secrets/key"
mkdir "$M/plain"
q snapshot schedule --daily 1 >/dev/null
until_ok 30 compgen -G "$M/.snapshots/daily-*"
before=$(volumes)
expect 5 'exists already' q volume clone /db /db-test
expect 5 'exists already' q volume clone /db /plain
expect 4 'no volume' q volume clone /missing /new/copy
expect 4 'no volume' q volume clone /db/tables /new/copy
expect 4 'no snapshot named' q volume clone /db /new/copy --from missing
expect 4 'omits the files' q volume clone /db /new/copy --from "$(basename "$M"/.snapshots/daily-*)"
expect 1 'no-snapshots.*cp -a' q volume clone /scratch /new/copy
expect 1 'do not nest' q volume clone /db /db/copy
expect 1 'visible to more users' q volume clone /private/secrets /copy
expect 1 'needs at least --size' q volume clone /db /copy --size 4K
needed=$(grep -o -- '--size [0-9]*' <<<"$said")
expect 2 'at most 237 bytes' q volume clone /db "/$(printf %0238d 0)"
expect 2 'needs a PATH and a TARGET' q volume clone /db
[ "$(volumes)" = "$before" ] || die "there are new volumes: $(volumes)"
refute test -e "$M/new"
has_no_temporary_snapshot
# shellcheck disable=SC2086 # It has two words.
q volume clone /db "/new/$(printf %0237d 0)" $needed

say "a protected directory keeps its flag"
chattr +i "$M/db-old"
q volume clone /db-old /protected
expect 0 '^-*i' lsattr -d "$M/protected"

say "an interrupted clone is absent, and health names it"
mkdir many
(cd many && seq 3000 | xargs touch)
tar cf many.tar many
q restore -q many.tar --to /db/many
# interrupt TARGET kills a clone that has begun to copy.
interrupt() {
    "$QFS" volume clone /db "$1" &
    until [ -n "$(q kv list ".unfinished-clone.${1#/}/" | head -1)" ]; do kill -0 $!; done
    kill -9 $!
    exits_with 137 $!
    refute test -e "$M$1"
}
interrupt "/it's abandoned"
interrupt /resumed
until_ok 30 is_silent /.unfinished-clone.resumed
expect 1 'unfinished: a clone has begun' own test /.unfinished-clone.resumed
echo newest >"$M/db/journal"
expect 0 'moment of its first attempt' q volume clone /db /resumed
expect 0 '^later$' cat "$M/resumed/journal"
is_copy "$M/db/many" "$M/resumed/many"
advises clone-abandoned 'volume clone'
follow "volume clone"
resolved clone-abandoned
[[ $(volumes) != *unfinished* ]] || die "a draft remains: $(volumes)"
has_no_temporary_snapshot
