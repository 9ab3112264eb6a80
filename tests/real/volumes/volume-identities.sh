#!/usr/bin/env bash
# limit: 240
# writeback: yes
# An identity that is confined to a volume can mount, lock, watch and back up that volume, and nothing else.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
as() { q "${@:2}" -C "$C" --identity "$WORK/$1.pem"; }
q cert init --ca ca
for n in 1 2 3; do issue "n$n" node; done
issue admin admin
issue writer read-write
LONG=/teams/a-name-that-is-longer-than-an-organizational-unit-usually-is
issue web read-write --volume /teams/web/
issue long read-only --volume $LONG
expect 0 "role read-only, volume $LONG," q cert show long.pem
expect 2 'read-only or read-write' issue bad admin --volume /teams/web
for path in / /a/../b; do expect 2 'volume' issue bad read-write --volume $path; done
export QUORUMFS_IDENTITY=$WORK/admin.pem
for n in 1 2 3; do node $n --identity "n$n.pem" --cluster "$C" --new; done

say "without its volume, an identity has no access"
as admin kv put teams/db/secret hidden --timeout 60s
expect 1 'confined to the volume /teams/web' as web kv put key value
expect 1 'role admin' as writer volume create /teams/web
as admin snapshot create early
as admin volume create /teams/web --size 100M
as admin volume create $LONG

say "keys, backups and the status"
as web kv put key first
as web kv put --replace key value
expect 0 '^value$' as admin kv get teams/web/key
expect 0 '^key$' as web kv list
expect 1 'confined to the volume' q kv get secret -C "$C:/teams/db" --identity web.pem
expect 1 'permission denied' q kv watch '' -C "$C:/teams" --identity web.pem
expect 1 'read-only' as long kv put key value
expect 1 'read-only' as long kv put --replace key value
expect 1 'confined to the volume' q kv put --replace secret x -C "$C:/teams/db" --identity web.pem
expect 0 '^key value$' as web kv list --values
expect 1 'permission denied' as web volume set / --size 0
expect 1 'role admin' as writer quota set --default --size 1G
as admin quota set --default --size 1G
expect 0 'user root' as writer quota list
expect 1 'confined to a volume' as web quota list
expect 0 '/teams/web$' as web volume list
as web backup web.tar
tar -tf web.tar >names
grep -q key names
refute grep -q secret names
expect 1 'ermission denied' q backup all.tar -C "$C:/teams" --identity web.pem
expect 1 "'/copy' .*role admin.*add --files-only" as writer restore web.tar --to /copy
as writer restore --files-only web.tar --to /copy
expect 0 '^value$' as writer kv get copy/key
as admin restore web.tar --to /by-admin
expect 0 '/by-admin$' as admin volume list
expect 1 'ermission denied' as web snapshot create mine
as admin snapshot create before
as web status --json >status.json
refute grep -q teams status.json
for who in web long; do
    expect 0 ' /teams/[a-z-]+$' as $who du
    refute grep -E 'db|THE REST' <<<"$said"
done
expect 1 'ermission denied' q du -C "$C:/teams" --identity web.pem
expect 1 'confined to a volume' as web top
expect 1 'confined to the volume' as web snapshot delete --dry-run before
expect 1 'confined' q mr status "$WORK/job" --identity web.pem

say "a mount shows the volume"
mkdir "$M" other
expect 1 'confined to the volume' mount_at -o identity="$WORK/web.pem" "$C:/teams/db" other
mount_at -o identity="$WORK/web.pem" "$C" "$M"
expect 0 'volume /teams/web$' q quota "$M"
refute grep 'user root' <<<"$said"
expect 0 '^key$' ls "$M"
expect 0 '^key$' ls "$M/.snapshots/before"
mkdir "$M/dir"
head -c 1M /dev/urandom >random
flock "$M/lock" cp random "$M/dir/file"
mv "$M/dir/file" "$M/file"
cmp random "$M/file"
rm -r "$M/dir" "$M/lock"
expect 0 '^ *100M$' df -h --output=size "$M"
(cd "$M" && expect 0 '^value$' q kv get key --identity "$WORK/web.pem")
rm "$M/key"
expect 0 ' before$' as web undelete --list "$M/key"
expect 0 'restored /teams/web ' as web undelete "$M"
expect 0 '^D /teams/web/file$' as web undelete --replace --dry-run "$M"
expect 1 'confined identity cannot.*restore with .quorumfs undelete --to' as web undelete --replace "$M"
as web undelete --to "$M/copy" "$M"
expect 0 '^value$' cat "$M/copy/key"
rm -r "$M/copy"
umount "$M"
mount_at -o identity="$WORK/web.pem",snapshot=before "$C" "$M"
expect 0 '^value$' cat "$M/key"
umount "$M"

say "a volume that writes back gives no identity a right"
issue reader read-only
as admin volume set $LONG --writeback
as admin volume set /teams/web --writeback
as admin kv put "${LONG#/}/letter" kept
for who in web long; do expect 1 'permission denied' as $who volume set / --no-writeback; done
for who in reader writer; do expect 1 'role admin' as $who volume set /teams/web --no-writeback; done
for who in long reader; do
    q mount -o identity="$WORK/$who.pem" "$C:$LONG" "$M"
    expect 0 '^kept$' cat "$M/letter"
    expect 1 'Read-only' touch "$M/new"
    expect 0 '"exclusive_leases": 0' q stats --json "$M"
    umount "$M"
done
mount_at -o identity="$WORK/web.pem" "$C" "$M"
until_ok 40 sh -c "echo x >'$M/deferred'; '$QFS' stats --json '$M' | grep '\"local_changes\": [1-9]'"
refute test -e "$M/db"
umount "$M"
until_ok 40 as web kv get deferred
expect 1 'confined to the volume' mount_at -o identity="$WORK/web.pem" "$C:$LONG" other

say "a token confines a machine, and so does its renewed certificate"
teardown() { for dir in joined founder; do q down --force --dir $dir || true; done >/dev/null 2>&1; }
unset QUORUMFS_IDENTITY
q init --dir founder --address "$(addr 4)" >/dev/null
expect 1 'not a volume' q token create -C founder --volume /team
expect 2 'read-only or read-write' q token create -C founder --volume /team --role node
q volume create /team -C founder
q join "$(q token create -C founder --volume /team)" --dir joined
echo joined >joined/mnt/file
expect 0 '^joined$' cat founder/mnt/team/file
expect 0 '^file$' ls joined/mnt
q cert renew -C founder joined/tls/mount.pem
expect 0 'role read-write, volume /team,' q cert show joined/tls/mount.pem
