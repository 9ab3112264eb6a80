#!/usr/bin/env bash
# limit: 300
# writeback: yes
# inotify: long
# setfacl, setcap, chattr, rsync and overlayfs work on a mount, and other mounts and kv clients obey what they set.
. "$TOP/tests/real/lib/lib.sh"
as_user() { setpriv --reuid 4321 --regid 4321 --clear-groups "$@"; }
same() { [ "$1" = "$2" ] || die "line ${BASH_LINENO[0]}: expected '$2', got '$1'"; }
not_permitted() {
    if "$@" 2>"$WORK/error"; then die "this command should have failed: $*"; fi
    grep -Eq 'not permitted|immutable' "$WORK/error" || die "$*: $(cat "$WORK/error")"
}
export LC_ALL=C
up
setfacl -m u:4321:rx "$M"
mkdir "$WORK/m2"
mount_at -o suid --pidfile "$WORK/m2.pid" "$D" "$WORK/m2"
python3 -c 'import os, sys; os.getxattr(sys.argv[1], "system.posix_acl_access")' "$WORK/m2"
cd "$WORK/m2" # relative paths use the second mount

say "an ACL change that leaves the mode alone applies at once on the other mount"
mkdir -m 750 "$M/private"
install -m 640 /dev/null "$M/private/file"
setfacl -m u:4321:rx "$M/private" "$M/private/file"
for target in private private/file private private/file; do
    as_user bash -ec 'for _ in {1..30}; do : <private/file; done'
    setfacl -n -m u:4321:- "$M/$target"
    expect 1 'Permission denied' as_user cat private/file
    setfacl -n -m u:4321:rx "$M/$target"
done

say "keys inherit a default ACL"
setfacl -d -m u:4321:rwx,o::- "$M/private"
kv put private/sub/key value
same "$(stat -c %a private/sub/key)" 660
as_user sh -c 'echo more >>private/sub/key'

say "a capability takes effect, survives rsync and is removed by a change"
cp /usr/bin/cat "$M/private/cat"
setcap cap_net_bind_service=ep "$M/private/cat"
same "$(as_user env private/cat /proc/self/status | awk '/CapEff/ { print $2 }')" 0000000000000400
rsync -aAX private/ "$M/copy/"
same "$(getfacl -c copy copy/sub/key)" "$(getfacl -c private private/sub/key)"
same "$(getcap copy/cat)" "copy/cat cap_net_bind_service=ep"
kv append copy/cat x
same "$(getcap copy/cat)" ""

say "CAP_FSETID, not the user id, decides whether a write clears set-id bits"
install -m 6777 /dev/null setid
as_user --inh-caps +fsetid --ambient-caps +fsetid sh -c 'echo x >>setid'
same "$(stat -c %a setid)" 6777
setpriv --bounding-set -fsetid --inh-caps -fsetid sh -c 'echo x >>setid'
same "$(stat -c %a setid)" 777
ctime=$(stat -c %z setid)
python3 -c 'import os; os.chown("setid", -1, -1)'
[ "$(stat -c %z setid)" != "$ctime" ] || die "chown(-1, -1) did not update ctime"

say "inode flags bind open descriptors and kv clients"
kv put dir/key one
exec 3>>dir/key
exec 4<>dir/key
chattr +i "$M/dir/key"
not_permitted env echo x >&3
not_permitted kv put dir/key x
not_permitted kv append dir/key x
not_permitted kv cas dir/key one x
not_permitted kv delete dir/key
chattr -i +a "$M/dir/key"
not_permitted env echo x >&4
not_permitted kv put dir/key x
printf two >&3
exec 3>&- 4>&-
kv append dir/key three
same "$(cat dir/key)" onetwothree
chattr +i "$M/dir"
not_permitted kv put dir/new x
expect 1 'not supported' chattr +c setid

say "a file holds 1,024 extended attributes"
python3 -c 'import os, sys
for i in range(1024):
    os.setxattr("setid", f"user.{i}", b"value")
assert len(os.listxattr(sys.argv[1])) == 1024' "$M/setid"

say "overlayfs accepts an upper directory"
mkdir -p "$WORK/lower/tree/leaf" "$WORK/merged" upper work
for name in edit move drop; do echo $name >"$WORK/lower/$name"; done
mount -t overlay overlay -o "lowerdir=$WORK/lower,upperdir=$M/upper,workdir=$M/work" "$WORK/merged"
(cd "$WORK/merged" && echo more >>edit && mv move moved && rm -r drop tree && mkdir tree)
same "$(find "$WORK/merged" -mindepth 1 -printf '%P\n' | sort | xargs)" "edit moved tree"
if printf '6.10\n%s\n' "$(uname -r)" | sort -VC; then
    python3 -c 'import os, sys
fd = os.open(sys.argv[1], os.O_TMPFILE | os.O_RDWR)
os.write(fd, b"unnamed")
os.link(str(fd), sys.argv[1] + "/named", src_dir_fd=os.open("/proc/self/fd", os.O_RDONLY))' "$WORK/merged"
    same "$(cat "$WORK/merged/named")" unnamed
else
    echo "skipped: O_TMPFILE in an overlay: it needs Linux 6.10"
fi
umount "$WORK/merged"
same "$(xargs <upper/edit)" "edit more"
same "$(stat -c '%F %t:%T' upper/move)" "character special file 0:0"

if printf '6.6\n%s\n' "$(uname -r)" | sort -VC; then
    say "statx reports the birth time, and the same attributes as stat"
    mknod born c 259 70000
    birth=$(stat -c %.9Z born)
    chown 4321:1234 born
    touch -a -d @1000.25 born
    touch -m -d @2000.5 born
    for file in born "$WORK/m2/born"; do
        same "$(stat -c '%.9W %.2X %.2Y %u:%g %Hr:%Lr' "$file")" "$birth 1000.25 2000.50 4321:1234 259:70000"
    done
    fields='%i %f %h %s %b %o %.9Z'
    same "$(stat -c "$fields %W" upper/edit | cut -d ' ' -f 1-7)" "$(stat -c "$fields" upper/edit)"
else
    echo "skipped: birth time: it needs Linux 6.6"
fi

say "flags and ACLs survive a restart"
cd /
replayed "$M" "$WORK/m2"
umount "$WORK/m2"
agree
down
up
same "$(lsattr "$M/dir/key" | cut -d ' ' -f 1 | tr -d -- -)" a
getfacl -cnp "$M/private" | grep -qx default:user:4321:rwx
