#!/usr/bin/env bash
# limit: 180
# tier: gate
# writeback: yes
# A sub-directory mount shows only its directory, and commands find the right files from inside a mount or by its path.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/admin.sh"
isolate
shadow /usr/sbin
ln -sf "$QFS" /usr/sbin/mount.quorumfs
up
mkdir -p "$M/teams/web/sub" "$WORK"/{a,b,x,bound}
echo page >"$M/teams/web/index"
echo secret >"$M/index"
A=$WORK/a B=$WORK/b

say "a directory that cannot be obeyed is refused"
expect 1 'no directory /teams/none' q mount "$D:/teams/none" "$WORK/x"
expect 1 '/index .*not a directory' q mount -o subdir=/index "$D" "$WORK/x"
expect 2 "'\.\.'" q mount -o subdir=/teams/../.. "$D" "$WORK/x"
expect 2 'two different directories' q mount -o subdir=/teams "$D:/teams/web" "$WORK/x"
expect 32 'not a mountpoint' mountpoint "$WORK/x"

say "both spellings show the directory, also from fstab"
mount_at "$(addr 1),$(addr 2):/teams/web" "$A"
echo "$D $B quorumfs subdir=teams/web/${MOUNT_OPTIONS:+,$MOUNT_OPTIONS} 0 0" >"$WORK/fstab"
mount -T "$WORK/fstab" -a
mount -T "$WORK/fstab" -a
mount -T "$WORK/fstab" -o remount,noexec "$B"
for point in "$A" "$B"; do
    expect 0 '^index sub$' sh -c "ls $point | xargs"
    expect 0 "^$(stat -c %i "$M/teams/web")\$" stat -c %i "$point"
    [ "$(ls "$point/sub/../..")" = "$(ls "$WORK")" ] || die ".. leads above the directory"
done

say "changes in the root of the mount, and to it, are coherent"
echo one >"$A/sub/moved"
mv "$A/sub/moved" "$A/top"
ln "$A/top" "$A/link"
expect 0 '^one$' cat "$M/teams/web/link"
for mode in 750 711 755; do
    stat "$A" "$A" >/dev/null
    chmod "$mode" "$M/teams/web"
    expect 0 "^$mode\$" stat -c %a "$A"
done
rm "$B/top" "$B/link"
refute test -e "$A/top"

say "a file handle from above the directory is useless"
python3 - "$M/index" "$M" "$A" <<'PY'
import ctypes, errno, os, struct, sys
libc = ctypes.CDLL(None, use_errno=True)
handle = ctypes.create_string_buffer(struct.pack("I", 128), 136)
assert libc.name_to_handle_at(-100, sys.argv[1].encode(), handle, ctypes.byref(ctypes.c_int()), 0) == 0
if libc.open_by_handle_at(os.open(sys.argv[2], os.O_RDONLY), handle, os.O_RDONLY) >= 0:
    assert libc.open_by_handle_at(os.open(sys.argv[3], os.O_RDONLY), handle, os.O_RDONLY) == -1
    assert ctypes.get_errno() == errno.ESTALE
PY

say "commands inside the mount work on its files"
cd "$B/sub"
expect 0 '^page$' q kv get index
QUORUMFS_CLUSTER=$(addr 3) expect 0 '^page$' q kv get index
expect 0 '^secret$' q kv -C "$D" get index
expect 0 '^page$' q kv -C "$D:/teams/web" get index
expect 0 '"key": "sub/k"' q kv put --json sub/k v
q kv cas sub/k v w
expect 0 '^w$' cat "$M/teams/web/sub/k"
expect 0 '^index sub/k$' sh -c "'$QFS' kv list | xargs"
expect 0 '^sub/k$' q kv list --from j --to t
expect 0 '^get index .* "page' q kv txn <<<$'if value sub/k w\nthen get index'
revision=$(q kv put --json seen v | grep -Po '"revision": \K\d+')
expect 0 ' put seen$' q kv watch --from "$revision" --limit 1
expect 1 'outside /teams/web' q kv txn <<<"then get $M/index"
expect 0 '^ok$' q status --check
q mr run --local --app wc --input "$B/index" --output counts >/dev/null 2>&1
expect 0 '^page' cat "$M"/teams/web/sub/counts/part*
rm -r counts ../seen
q backup -q "$WORK/web.tar"
expect 0 '^page$' tar -xOf "$WORK/web.tar" index
q restore -q --to ./copy "$WORK/web.tar"
expect 0 '^page$' cat "$M/teams/web/sub/copy/index"
q backup -q --path copy "$WORK/copy.tar"
expect 0 '^w$' tar -xOf "$WORK/copy.tar" sub/k

say "the mount and its commands follow the directory when it is renamed"
mv "$M/teams/web" "$M/site"
mkdir "$M/teams/web"
cd "$A"
expect 0 '^page$' q kv get index
mount --bind "$A/sub" "$WORK/bound"
cd "$WORK/bound"
expect 0 '^page$' q kv get index

say "a path inside a mount means that location"
cd /
ln -s "$A/sub" "$WORK/link"
expect 0 '^secret$' q kv get "$M/index"
expect 0 '^w$' q kv -C "$(addr 3)" get "$WORK/link/k"
expect 0 '^site/sub/k$' q kv -C "$D" list "$WORK/bound/k"
expect 1 'not a valid key' q kv -C "$D" get "$WORK/index"
q restore -q -C "$D" --to "$M/restored" "$WORK/web.tar"
expect 0 '^page$' cat "$M/restored/index"
q backup -q --path "$A/sub" "$WORK/sub.tar"
expect 0 '^w$' tar -xOf "$WORK/sub.tar" k
q mount -o "subdir=$A/sub" "$D" "$WORK/x"
expect 0 '^w$' cat "$WORK/x/k"

say "with nowait, calls wait for the directory and never see the root of the cluster"
mkdir "$WORK/early"
kill -STOP "$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)"
mount_at -o "nowait,log=$WORK/early.log" "$D:/late" "$WORK/early"
ls "$WORK/early" &
lister=$!
until_ok 20 sh -c "'$QFS' stats '$WORK/early' | grep -q ' 1 requests waiting'"
kill -CONT "$(pid_of 1)" "$(pid_of 2)" "$(pid_of 3)"
exits_with 2 "$lister"
expect 0 'directory /late of the cluster: No such file' cat "$WORK/early.log"
kv put late/file value
expect 0 '^file$' ls "$WORK/early"

say "once the directory is removed, nothing is written elsewhere"
cd "$WORK/x"
rm -r "$M/site"
expect 1 'No such file|Stale' touch new
expect 1 'cannot find the directory' q kv put k v
