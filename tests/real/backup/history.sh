#!/usr/bin/env bash
# limit: 240
# tier: gate
# writeback: yes
# On a cluster made by `init`: deleted space returns at once, and history stays within reach after renames and restores.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
teardown() { for dir in tenant founder; do q down --force --dir $dir || true; done >/dev/null 2>&1; }
q init --dir founder --address "$(addr 1)" >/dev/null
admin() { q "$@" -C founder; }
top=$WORK/founder/mnt
mkdir "$M"
mount_at --pidfile "$WORK/m.pid" --log "$WORK/m.log" founder "$M"
admin snapshot create early

say "scratch files fit, although another mount is idle"
admin volume create /scratch --size 600k --files 1
for _ in $(seq 8); do
    head -c 400k "$(filler)" >"$M/scratch/file"
    rm "$M/scratch/file"
done

say "deleted files that are really open count until they are closed"
admin volume set /scratch --files 0
for fd in 5 6 7; do
    head -c 400k "$(filler)" >"$M/scratch/file"
    eval "exec $fd<'$top/scratch/file'"
    rm "$M/scratch/file"
done
expect 1 'quota exceeded' dd if="$(filler)" of="$M/scratch/file" bs=400k count=1 conv=fsync
[ "$(wc -c <&5)" = 409600 ] || die "an open file has lost its data"
exec 5<&- 6<&- 7<&-
dd if="$(filler)" of="$M/scratch/file" bs=400k count=1 conv=fsync status=none

say "a new volume inherits a default ACL"
mkdir "$M/teams"
setfacl -d -m g:4321:rwx "$M/teams"
admin volume create /teams/web
expect 0 '^775$' stat -c %a "$M/teams/web"
expect 0 '^755$' stat -c %a "$M/scratch"

say "kv get reads from snapshots"
q join "$(admin token create --volume /teams/web)" --dir tenant
echo one >tenant/mnt/page
echo secret >"$M/secret"
admin snapshot create before
echo two >tenant/mnt/page
expect 0 '^one$' admin kv get .snapshots/before/teams/web/page
expect 0 '^one$' q kv get -C tenant .snapshots/before/page
expect 4 '' admin kv get .snapshots/early/secret
expect 4 '' q kv get -C tenant .snapshots/before/secret
expect 0 ' before$' q undelete --list tenant/mnt/page

say "a confined machine keeps working, and keeps its history, after a rename above its volume"
mv "$M/teams" "$M/groups"
admin snapshot create after
umount tenant/mnt
mount_at tenant "$WORK/tenant/mnt"
expect 0 '^one$' cat tenant/mnt/.snapshots/before/page
expect 0 '^two$' q kv get -C tenant page
q kv put -C tenant key value
expect 0 '^value$' cat "$M/groups/web/key"
rm tenant/mnt/page
q undelete --from before tenant/mnt/page
expect 0 '^one$' cat tenant/mnt/page
expect 0 ' after$' q undelete --list tenant/mnt/page
umount tenant/mnt

say "moving the volume itself withdraws it"
mv "$M/groups/web" "$M/groups/former"
expect 1 'confined to the volume' q kv get -C tenant key

say "a sub-directory mount of a restored directory has its history"
mkdir "$M/site" site
echo old >"$M/site/file"
admin snapshot create with-site
rm -r "$M/site"
admin undelete /site
mount_at founder:/site "$WORK/site"
expect 0 '^old$' cat site/.snapshots/with-site/file
umount site "$M"
