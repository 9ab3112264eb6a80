#!/usr/bin/env bash
# limit: 200
# writeback: yes
# With --replace, put, cas and txn act like a rename: a reader keeps the old value, and the attributes stay.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1
file=$M/etc/config
attributes() { stat -c '%u %g %a' "$file" && getfattr --absolute-names -d -m - "$file" && lsattr "$file"; }
by_put() { kv put --replace etc/config "$2"; }
by_cas() { kv cas --replace etc/config "$1" "$2"; }
by_txn() { printf 'if value etc/config %s\nthen put etc/config %s\n' "$1" "$2" | kv txn --replace; }
# replaces COMMAND VALUE
replaces() {
    local old before
    old=$(cat "$file") before=$(attributes)
    exec 5<"$file"
    "$1" "$old" "$2"
    [ "$(cat <&5)" = "$old" ] || die "$1 changed an open file"
    [ "$(cat "$file")" = "$2" ] || die "$1 did not store the value"
    attributes | diff <(echo "$before") -
    exec 5<&-
}

kv put --replace etc/config first
setfacl -d -m user:77:rwx "$M/etc"
replaces by_put without-an-acl
chown 12:34 "$file"
chmod 640 "$file"
setfacl -m user:56:r "$file"
setfattr -n user.origin -v test "$file"
chattr +d "$file"
q snapshot create -C "$D" before
for command in by_put by_cas by_txn; do
    replaces $command "$(seq -s, 5000)"
    replaces $command $command
done
expect 0 '^without-an-acl$' cat "$M/.snapshots/before/etc/config"
expect 0 '^config$' ls -A "$M/etc"

say "a failed replacement changes nothing, and a plain put stays in place"
inode=$(stat -c %i "$file")
expect 5 '' by_cas wrong value
expect 5 "already exists" kv put --replace --absent etc/config value
expect 1 "is a directory" kv txn --replace <<<$'then put etc/config value\nthen put etc value'
for protected in "$file" "$M/etc"; do
    chattr +a "$protected"
    expect 1 "not permitted" by_put '' value
    chattr -a "$protected"
done
expect 0 '^by_txn$' cat "$file"
kv put etc/config plain
[ "$(stat -c %i "$file")" = "$inode" ] || die "the inode has changed"
q volume create -C "$D" --size 1M small
kv put small/key kept
head -c 2M /dev/zero | expect 1 "quota" kv put --replace small/key -
expect 0 '^kept$' kv get small/key

say "watches see one put, and inotify sees a rename"
mkdir watched
q mount -o inotify --pidfile "$WORK/watched.pid" "$D" watched
inotifywait --monitor -e create,delete,moved_to --format '%e %f' watched/etc >events 2>inotify.err &
until_ok 30 grep -q established inotify.err
revision=$(kv put --replace --json etc/config seen | grep -Po '"revision": \K[0-9]+')
expect 0 "^$revision put etc/config$" kv watch --from "$revision" --limit 1
until_ok 30 grep -qx "MOVED_TO config" events
refute grep "DELETE config" events
