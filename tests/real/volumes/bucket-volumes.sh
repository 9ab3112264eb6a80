#!/usr/bin/env bash
# The recipes of docs/guides/backups.md save a database, and bring back volumes, quotas and claims when nothing but the repository is left.
# shellcheck source=tests/real/lib/claims.sh
. "$TOP/tests/real/lib/claims.sh"
needs restic curl
ln -s "$QFS" bin/quorumfs
export QUORUMFS_CLUSTER=$D
recipe() { manual_example guides/backups "$1" | sed "s|/etc/quorumfs|$D|; s|/root/|$WORK/|; s|/mnt/quorumfs|$M|; s|/mnt/nightly|$WORK/nightly|g" | sh; }
echo "export RESTIC_REPOSITORY=$WORK/bucket RESTIC_PASSWORD=secret RESTIC_CACHE_DIR=$WORK/cache" >restic.env
sh -c '. ./restic.env; restic init'
start() {
    up --nodes 1 >/dev/null
    "$QFS" volume-plugin "$M/volumes" --socket "$WORK/plugin.sock" --state "$WORK/state" &
    plugin=$!
    until_ok 20 call Plugin.Activate
}
stop() {
    kill "$plugin"
    wait "$plugin"
    down
}
call() { curl -s --unix-socket "$WORK/plugin.sock" -d "${2:-}" "http://plugin/$1"; }
settings() {
    q volume list --json | jq -c '.volumes[] | del(.id, .unlinked_bytes)' | sort
    q quota list --json | jq -c '.accounts[] | select(.own_limits or .kind == "volume") | [.kind, .name, .max_bytes, .max_files, .max_retained_bytes, .user_quotas]' | sort
    (cd "$M"; stat -c '%n %a %u' claims volumes/*; getfattr -d -m 'trusted.quorumfs.(claim|exclusive)' claims/* volumes/*)
}

start
expect 0 '^\{\}$' call VolumeDriver.Create '{"Name": "wiki", "Opts": {"size": "50M", "uid": "1234", "scheduled-snapshots": "false"}}'
expect 0 'another value' call VolumeDriver.Create '{"Name": "wiki", "Opts": {"scheduled-snapshots": "true"}}'
expect 0 'cannot be combined' call VolumeDriver.Create '{"Name": "x", "Opts": {"snapshots": "false", "scheduled-snapshots": "true"}}'
expect 0 '"scheduled_snapshots":false' call VolumeDriver.Get '{"Name": "wiki"}'
call VolumeDriver.Create '{"Name": "solo", "Opts": {"writeback": "true"}}'
add_claim orders orders ReadWriteMany
provision
provision
q volume create /cache --no-snapshots
q volume create $'/odd\xff\n' --retained 1G --no-user-quotas
q volume create /lowered
echo page >"$M/volumes/wiki/start"
echo row >"$M/claims/pvc-orders/table"
head -c 2M /dev/urandom | tee large >"$M/lowered/large"
chown 1234 "$M/lowered/large"
q volume set /lowered --size 1M --files 5
q quota set --default --size 1G
q quota set 1234 --files 7 --size 1M
q quota set --group 99 --size 0

say "the night is silent unless it omits files"
expect 0 '' recipe "Every night"
[ -z "$said" ] || die "cron would mail: $said"
echo scratch >"$M/cache/scratch"
expect 0 '/cache has files' recipe "Every night"
rm "$M/cache/scratch"
settings >before
q volume export >document

say "a night that cannot save the files saves no newer settings either"
q volume create /later
q volume set /volumes/wiki --size 60M
mkdir failing
printf '#!/bin/sh\ncase "$*" in backup*" ." | backup*" . "*) exit 1 ;; esac\nexec %s "$@"\n' "$(command -v restic)" | install /dev/stdin failing/restic
PATH=$WORK/failing:$PATH expect 1 '' recipe "Every night"

say "the cluster and Kubernetes are lost"
stop
rm -r "$D" kubernetes.json
start
for edit in '.quotas[0].kind = "team"' '.volumes[-1].path = "/../x"' '.volumes[-1].max_bytes = -1' '.quorumfs_volumes = 2' '[]'; do
    expect 1 'input' q volume import < <(jq "$edit" document)
done
expect 1 'not the output' q volume import </dev/null
[ -z "$(ls "$M")" ] || die "invalid input has changed the cluster"
recipe "Restoring into a new cluster"
settings | diff before -
expect 0 '^cache claims lowered odd.* volumes $' sh -c "LC_ALL=C ls -Aq $M | tr '\n' ' '"

say "the restore can be repeated, although files exceed their limits"
recipe "Restoring into a new cluster"
cmp large "$M/lowered/large"
settings | diff before -
expect 0 '"writeback":true.*"exclusive":true' call VolumeDriver.Get '{"Name": "solo"}'
expect 0 'Mountpoint' call VolumeDriver.Mount '{"Name": "wiki", "ID": "1"}'
expect 0 '^page$' cat "$M/volumes/wiki/start"
call VolumeDriver.Unmount '{"Name": "wiki", "ID": "1"}'
is_free() { q volume list /volumes/wiki --json | grep '"holder": null'; }
until_ok 20 is_free
q volume import <document
settings | diff before -

say "the claim returns with another uid, and gets its files"
add_claim orders new ReadWriteMany
provision
provision
expect 0 '^row$' cat "$(jq -r '.pv[] | select(.spec.claimRef.uid == "new") | .spec.local.path' kubernetes.json)/table"
expect 0 '^pvc-orders$' ls "$M/claims"
refute getfattr -n trusted.quorumfs.restored "$M/claims/pvc-orders"
stop
