#!/usr/bin/env bash
# writeback: yes
# No program writes back or copies the last known attributes of a mount point or a bound directory, and none fails because of
# them. The directories are open at first, and are closed before the mounts reach the cluster again.
# shellcheck source=tests/real/lib/absent.sh
. "$TOP/tests/real/lib/absent.sh"
chmod 755 "$WORK"
C=$D
KINDS=(point bound blind) USES=(chmod setfacl copied own script) OPEN="755 0" CLOSED="2750 1500"
attach() { mkdir "$1" && ${WRAPPER:-} "$QFS" mount -o "${MOUNT_OPTIONS:-rw},nowait,quickstat" --pidfile "$WORK/$1.pid" --log "$1.log" "$D${2:-}" "$1"; }
shows() { expect 0 "^$1$" "$VIEW_STAT" -c '%a %g' "$2"; }
waiters=()
gives() { expect "$@" & waiters+=($!); }
# prints PATTERN STATEMENT
prints() { gives 0 "$1" /usr/bin/python3 -c "import os, shutil; $2"; }

up --nodes 1
attach whole
for use in "${USES[@]}"; do
    mkdir -m 755 "$M"/{point,bound,blind}-"$use" "bound-$use"
    attach "point-$use" ":/point-$use"
    WRAPPER="setpriv --bounding-set -sys_ptrace" attach "blind-$use" ":/blind-$use"
    mount --bind "whole/bound-$use" "bound-$use"
done
mkdir -m 755 "$M"/unknown-{chmod,own}
echo text | tee "$M"/{point,bound,blind}-copied/file
umount "$M"
sleep 3

say "the mounts lose the cluster"
kill_node 1
for name in unknown-{chmod,own}; do attach "$name" ":/$name"; done
for directory in {point,bound,blind}-*/; do until_ok 30 has_no_lease "$directory" & waiters+=($!); done
for pid in "${waiters[@]}"; do wait "$pid"; done
waiters=()

say "viewers do not wait, and neither do calls that return no permissions"
within 20 stat {point,bound,blind,unknown}-*/ >/dev/null
# shellcheck disable=SC2016 # The script expands it.
printf '#!/bin/sh\ntest -d "$1"\n' | install /dev/stdin script
for directory in {point,bound}-copied; do
    shows "$OPEN" "$directory"
    for viewer in df "ls -ld" mountpoint findmnt "realpath -e" ./script "stat -c %F:%i" "stat -f"; do
        # shellcheck disable=SC2086
        within 5 $viewer "$directory"
    done
    within 5 /usr/bin/python3 -c "import os; os.statvfs('$directory/.'); assert os.access('$directory', os.F_OK)"
done
shows "710 0" unknown-own

say "all other programs wait for the real attributes"
gives 0 "" chmod g+w unknown-chmod
prints "" "os.chmod('unknown-own', os.stat('unknown-own').st_mode | 0o020)"
for kind in "${KINDS[@]}"; do
    from=$kind-copied
    mkdir "$kind" "$kind"/{mode,owner,group,time,acl,shallow,tar,bsdtar,cpio,python,perl,stat,find}
    gives 0 "" chmod g+w "$kind-chmod"
    gives 0 "" setfacl -m u:2002:r "$kind-setfacl"
    gives 0 "" chmod --reference "$from" "$kind/mode"
    gives 0 "" chown --reference "$from" "$kind/owner"
    gives 0 "" chgrp --reference "$from" "$kind/group"
    gives 0 "" touch --reference "$from" "$kind/time"
    gives 0 "" sh -c "getfacl $from | setfacl --set-file=- $kind/acl"
    gives 0 "" cp -a "$from" "$kind/cp"
    gives 0 "" rsync -aAX "$from/" "$kind/rsync"
    gives 0 "" rsync -dpg "$from" "$kind/shallow"
    gives 0 "" sh -c "tar -c --no-recursion $from | tar -xp -C $kind/tar"
    gives 0 "" sh -c "bsdtar -cnf - $from | tar -xp -C $kind/bsdtar"
    gives 0 "" sh -c "echo $from | cpio -pd $kind/cpio"
    gives 0 "" install -m 600 /etc/hosts "$kind-own"
    gives 0 "" sh -c "chmod \$(stat -c %a $kind-script) $kind-script $kind/stat"
    gives 0 "" sh -c "chmod \$(find $from -maxdepth 0 -printf %m) $kind/find"
    gives 0 "" perl -e "chmod((stat '$from')[2], '$kind/perl') or die"
    gives 0 "^$from/file$" sh -c "test -d $from && echo $from/*"
    prints "" "os.chmod('$kind-own', os.stat('$kind-own').st_mode | 0o020)"
    prints "" "shutil.copystat('$from', '$kind/python')"
    prints "'file'" "os.path.isdir('$from') and print(list(os.walk('$from')))"
    prints "trusted.new" "print(os.listxattr('$from'))"
done
sleep "$(deadline 3)"

say "the directories are closed before the mounts reach the cluster again"
cat {whole,point-*,blind-*,unknown-*}.pid | xargs kill -STOP
up --nodes 1
chgrp 1500 "$M"/*
chmod 2750 "$M"/*
setfattr -n trusted.new -v 1 "$M"/* # Before Linux 6.6, the copies could get no user attribute on a tmpfs.
touch -d @1000000000 "$M"/*
sync "$M"
cat {whole,point-*,blind-*,unknown-*}.pid | xargs kill -CONT
for pid in "${waiters[@]}"; do wait "$pid"; done

for directory in {point,bound,blind,unknown}-{chmod,own}; do shows "2770 1500" "$directory"; done
for kind in "${KINDS[@]}"; do
    for use in setfacl script; do shows "$CLOSED" "$kind-$use"; done
    for copy in cp rsync {shallow,tar,bsdtar,cpio}/"$kind-copied"; do shows "$CLOSED" "$kind/$copy"; done
    for copy in mode python perl stat find; do shows "2750 0" "$kind/$copy"; done
    shows "750 0" "$kind/acl"
    for copy in owner group; do shows "755 1500" "$kind/$copy"; done
    expect 0 '^1000000000$' stat -c %Y "$kind/time"
    test -e "$kind-own/hosts"
done
