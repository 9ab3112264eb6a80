#!/usr/bin/env bash
# limit: 300
# writeback: yes
# A rollback of a volume uses that volume's snapshots and can be undone. No service starts on an unfinished one.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/exclusive.sh
. "$TOP/tests/real/lib/exclusive.sh"
up --nodes 1 >/dev/null
cd "$WORK"
export QUORUMFS_CLUSTER=$C
quorumfs() { q "$@"; }
# run_advice WORDS runs the command that follows them in $said.
run_advice() { eval "$(sed -n "s/.*$1[: ]*\`\?\(quorumfs [^\`]*\).*/\1/p" <<<"$said" | grep .)"; }
stop_service() { umount service && until_ok 20 holder_is /db; }
# fill WORD gives the volume 2,000 files with that text.
fill() {
    mkdir -p "$1/tables" "$M/db/tables"
    for n in $(seq 2000); do echo "$1" >"$1/tables/$n"; done
    tar -C "$1" -cf "$1.tar" tables
    q restore -q "$1.tar" --to "/db/$1"
}
q volume create /db --no-scheduled-snapshots --size 100M
q volume create /other
echo first | tee "$M/db/version" "$M/db/deleted" >"$M/other/file"
ln -s . "$M/db/here"
q snapshot create before-upgrade --volume /db
echo second | tee "$M/db/version" "$M/db/surplus" >"$M/other/file"
rm "$M/db/deleted" "$M/db/here"

say "undelete finds the snapshots of each path's volume"
q snapshot create before-upgrade --volume /other
rm "$M/other/file"
expect 0 'before-upgrade' q undelete --list "$M/db/deleted"
q undelete "$M/db/here/deleted" "$M/other/file"
expect 0 '^first second$' xargs < <(cat "$M/db/deleted" "$M/other/file")

say "the manual's rollback, and its undo"
expect 0 '^D /db/surplus$' q volume rollback /db before-upgrade --dry-run
listing "$M/db" >upgraded
expect 0 'of the volume /db as the snapshot .replaced-' eval "$(manual_example SNAPSHOTS 'Rolling back' | sed "s|/mnt/quorumfs|$M|g; 1q")"
expect 0 '^deleted here version$' xargs < <(ls "$M/db") >/dev/null
[ "$(q snapshot list --json | jq '.snapshots | length')" = 0 ] || die "the rollback has taken a snapshot of the cluster"
q undelete --replace --from "$(q snapshot list --volume /db --json | jq -r '.snapshots[-1].name')" /db 2>undo
listing "$M/db" | diff upgraded -
said=$(<undo)
run_advice "to undo it"
expect 0 '^first$' cat "$M/db/version"

say "refusals"
own service /db
expect 1 "nothing has been changed.*held by .*$WORK/service" q volume rollback /db before-upgrade
stop_service
mkdir "$M/plain"
expect 1 'not a volume' q volume rollback /plain before-upgrade
expect 1 'no snapshot named' q volume rollback /db missing
expect 2 'NAME of a snapshot' q volume rollback /db
expect 2 'needs --replace and --from' q undelete --replace --no-undo /db

say "no service starts during a rollback, or after it has been killed"
fill old
q snapshot create old --volume /db
fill new
mv "$M/db/old/tables" "$M/db/tables/old"
mv "$M/db/new/tables" "$M/db/old/tables"
listing "$M/db" >upgraded
# pause_at KEY TEXT COMMAND... stops the command when the key has that text.
pause_at() {
    "$QFS" "${@:3}" >/dev/null &
    until [ "$(q kv get "$1" 2>/dev/null)" = "$2" ]; do kill -0 $!; done
    kill -STOP $!
    expect 0 '"unfinished": true' q volume list /db --json
}
pause_at db/old/tables/1 old volume rollback /db old
expect 1 'Read-only' touch "$M/db/intruder"
expect 1 'is held by.*quorumfs volume' own service /db
kill -9 $!
until_ok 30 is_silent /db
expect 1 'is unfinished: a rollback of /db has begun' own service /db
refusal=$said
expect 1 'middle of a rollback' q volume clone /db /copy
expect 1 'nothing has been changed.*is unfinished' q undelete --replace --from old /db/version
said=$refusal
run_advice "undo it with"
own service /db
listing service | diff upgraded -
stop_service

say "the rollback of a part leaves a shared volume writable"
pause_at db/old/tables/1 old undelete --replace --from old /db/old
touch "$M/db/neighbor"
kill -9 $!
expect 1 'is unfinished: a rollback of /db/old has begun' own service /db
refusal=$said
q snapshot create part --volume /db
expect 1 'in the middle of' q volume clone /db /copy --from part
said=$refusal
run_advice "finish it with"
refute grep unfinished <(getfattr -m - "$M/db")
own service /db
diff -r old service/old
stop_service

say "a deleted volume returns with its settings"
q volume create /gone --exclusive --no-user-quotas --size 7M --files 70 --retained 1G
echo kept >"$M/gone/file"
q volume export >settings
q snapshot create whole
rm "$M/gone/file"
q volume delete /gone
q volume rollback /gone whole
q volume export | diff settings -
own service /gone
expect 0 '^kept$' cat service/file
stop_service
