#!/usr/bin/env bash
# Without its cluster, a mount shows the last real attributes and free space, also after a crash and after a boot. It returns
# an error for what it has never known. A failover causes no such reply, and a cleaner gets no figure from before the boot.
# shellcheck source=tests/real/lib/absent.sh
. "$TOP/tests/real/lib/absent.sh"
chmod 755 "$WORK"
C=$D
mount -t tmpfs tmpfs /var/cache
mkdir whole bound volume addressed new damaged
# attach DIRECTORY SOURCE
attach() { q mount -o nowait,quickstat --pidfile "$WORK/$1.pid" --log "$1.log" "$2" "$1"; }
attach_all() { attach whole "$D" && attach volume "$D:/volume" && attach addressed "$(addr 1)"; }
addr() { echo "unix:$D/n$1.sock"; }
power_off() {
    for point in whole volume addressed; do kill_for_good "$(<$point.pid)"; done
    umount -l bound whole volume addressed
}
describe() {
    "$VIEW_STAT" -c '%n %a %u %g' "$@"
    "$VIEW_STAT" -f -c '%n %b %a' "$@" | sed '/^\(whole\|addressed\) /s/ [1-9].*/ some/'
    "$VIEW_PYTHON" -c 'import os, sys
for path in sys.argv[1:]: print(path, [(name, os.getxattr(path, name)) for name in os.listxattr(path)])' "$@"
}
export -f describe
still_shows() { diff "$1" <(within 20 bash -c 'describe "$@"' - "${@:2}" 2>&1); }
user=(setpriv --reuid 2001 --regid 2001 --clear-groups timeout "$(deadline 10)")

up --nodes 3
q volume create volume --size 64M -C "$D"
mkdir "$M"/{new,damaged}
echo text >"$M/new/file"
attach_all
attach damaged "$D:/damaged"
mount --bind whole/volume bound

say "a failover causes no quick reply"
umount "$M"
up --nodes 3
chmod 700 "$M/damaged"
hung=$(pid_of "$(leader)")
kill -STOP "$hung"
expect 0 '^700$' "$VIEW_STAT" -c %a damaged
kill -CONT "$hung"
umount damaged

say "the mounts notice changes although no program uses them"
head -c 8M /dev/urandom >"$M/volume/file"
chown 2001:2002 "$M" "$M/volume"
chmod 2751 "$M" "$M/volume"
setfacl -m u:2003:rx,d:u:2003:r "$M" "$M/volume"
for point in whole addressed bound volume; do
    mkdir -p real && ln -s "$M$([[ $point == whole || $point == addressed ]] || echo /volume)" real/$point
done
ln -s ../viewers real
(cd real && describe whole/ addressed/ volume/ bound/) | sed 's|/ | |; /^\(whole\|addressed\) [0-9]* [0-9]*$/s/ [1-9].*/ some/' >expected
grep -v ^bound expected >expected-unbound
sleep $((10 + $(deadline 3))) # The second fetch in a row waits 8 s.
umount "$M"
for n in 1 2 3; do kill_node $n; done
for point in whole addressed volume; do until_ok 30 has_no_lease $point; done
still_shows expected whole addressed volume bound
figure=$(df --output=size,used,avail whole)
cleaner=(/usr/bin/python3 -c 'import shutil; print(shutil.disk_usage("volume").free)')
expect 0 '^[1-9]' within 10 "${cleaner[@]}"

say "a crash keeps the replies"
kill -9 "$(<whole.pid)"
until_ok 20 grep "took over" whole.log
still_shows expected whole addressed volume bound

say "so does a boot"
power_off
attach_all
still_shows expected-unbound whole addressed volume
[ "$(df --output=size,used,avail whole)" = "$figure" ] || die "df has changed from: $figure"
within 10 stat -f whole

say "other programs wait for the real free space, and rsync for the files of a sub-directory"
{ expect 0 '^[1-9]' "${cleaner[@]}"; test -e returned; } &
cleaning=$!
mkdir mirror
touch mirror/file
expect 137 "" timeout -s KILL 2 rsync -r --delete volume/ mirror/
test -e mirror/file

say "what was never known is closed, or an error"
for file in "$D"/last-known/*; do truncate -s -1 "$file"; done
attach new "$D:/new"
attach damaged "$D:/damaged"
for point in new damaged; do
    expect 0 '^710 0 0$' "${user[@]}" "$VIEW_STAT" -c '%a %u %g' $point
    expect 1 "temporarily unavailable" within 10 df $point
    for call in 'getxattr(path, "system.posix_acl_access")' 'getxattr(path, "system.posix_acl_default")' 'listxattr(path)'; do
        expect 1 BlockingIOError "${user[@]}" "$VIEW_PYTHON" -c "import os; path = '$point'; os.$call"
    done
done
within 10 umount damaged
{ expect 0 '^text$' setpriv --reuid 2001 --regid 2001 --clear-groups cat new/file; test -e returned; } &
reader=$!
sleep 2
touch returned
up --nodes 3 --no-mount
wait $reader
wait $cleaning
until_ok 20 df new

say "in the next outage, every program gets the new figure"
for n in 1 2 3; do kill_node $n; done
until_ok 30 has_no_lease volume
expect 0 '^[1-9]' within 10 "${cleaner[@]}"
