#!/usr/bin/env bash
# writeback: yes
# No program writes back or copies, without an error, the attributes that a mount point or a bound directory showed during an
# outage. The directories are open at first, and are closed before the mounts reach the cluster again.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"
chmod 755 "$WORK"
C=$D
KINDS=(point bound) USES=(chmod setfacl copied own sudo) OPEN="755 0" CLOSED="2750 1500" CANCELED="Operation canceled"
attach() { mkdir "$1" && q mount -o "${MOUNT_OPTIONS:-rw},nowait,quickstat" --pidfile "$WORK/$1.pid" --log "$1.log" "$D${2:-}" "$1"; }
shows() { [ "$(stat -c '%a %g' "$2")" = "$1" ] || die "$2 has '$(stat -c '%a %g' "$2")' instead of '$1'"; }
has_no_lease() { ! timeout 1 ls "$1"; }
waiters=()
# gives CODE PATTERN COMMAND... runs the command in the background, in a session of its own.
gives() { expect "$1" "$2" setsid --wait "${@:3}" & waiters+=($!); }
# misled CODE PATTERN DIRECTORY STATEMENT runs the statement when the cluster is back, with the attributes from before.
misled() {
    gives "$1" "$2" /usr/bin/python3 -c 'import os, shutil, sys, time
path = sys.argv[1]
old = os.stat(path)
if "descriptor" in sys.argv[2]: descriptor = os.open(path, os.O_RDONLY)
open(f"told.{os.getpid()}", "w").close()
while not os.path.exists("returned"): time.sleep(0.1)
exec(sys.argv[2])' "$3" "$4"
    told=$((told + 1))
}
told=0
all_are_told() { [ "$(find . -maxdepth 1 -name 'told.*' | wc -l)" = $told ]; }

up --nodes 1
attach whole
for use in "${USES[@]}"; do
    mkdir -m 755 "$M"/{point,bound}-"$use" "bound-$use"
    attach "point-$use" ":/point-$use"
    mount --bind "whole/bound-$use" "bound-$use"
done
mkdir -m 755 "$M"/{same,unknown-chmod,unknown-own}
attach same :/same
echo text | tee "$M"/{point,bound}-{copied,sudo}/file >"$M/unknown-own/file"
umount "$M"
sleep 3

say "the mounts lose the cluster"
kill_node 1
for name in unknown-{chmod,own}; do attach "$name" ":/$name"; done
for directory in {point,bound}-{own,sudo} point-{chmod,setfacl,copied} same; do until_ok 30 has_no_lease "$directory"; done
expect 0 . within 10 stat point-* bound-*/ same unknown-*/
for directory in {point,bound}-copied; do shows "$OPEN" "$directory"; done
shows "710 0" unknown-own

say "programs that pass attributes on wait for the real ones"
gives 0 "" chmod g+w unknown-chmod
for kind in "${KINDS[@]}"; do
    from=$kind-copied
    mkdir "$kind" "$kind"/{mode,owner,group,time,acl,shallow,tar,bsdtar,cpio}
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
done

say "other programs get an error when they act on an untrue reply"
for directory in {point,bound,unknown}-own; do
    misled 1 "$CANCELED" "$directory" 'os.chmod(path, old.st_mode | 0o020)'
    misled 1 "$CANCELED" "$directory" 'os.chown(path, old.st_uid, old.st_gid)'
    misled 1 "$CANCELED" "$directory" 'os.setxattr(path, "user.mode", b"%o" % old.st_mode)'
    misled 1 "$CANCELED" "$directory" 'os.scandir(path)' # BusyBox and Perl ignore an error of readdir(3).
    misled 1 "$CANCELED" "$directory" 'os.listdir(descriptor)'
    misled 1 "$CANCELED" "$directory" 'os.mkdir(f"{path}/alike", old.st_mode)'
    misled 0 "^2750$" "$directory" 'try: os.listdir(path)
except OSError: print("%o" % (os.stat(path).st_mode & 0o7777)); os.listdir(path)'
    told=$((told + 1))
    # shellcheck disable=SC2016 # The inner shell expands them.
    gives 0 "^chmod: .*$CANCELED" sh -c 'mode=$(stat -c %a $0); : >told.$$; until [ -e returned ]; do sleep 0.1; done
        ! chmod $mode $0 && chmod u+r $0' "$directory"
done
for directory in {point,bound}-sudo; do
    misled 1 "$CANCELED" "$directory" 'os.execlp("setsid", "setsid", "-fw", "chmod", "%o" % (old.st_mode & 0o777), path)'
    misled 1 "$CANCELED" "$directory" 'os.chmod(f"{path}/file", old.st_mode)'
    misled 1 "$CANCELED" "$directory" 'os.execlp("chgrp", "chgrp", str(old.st_gid), f"{path}/file")'
done
cat >pattern <<'END'
#!/bin/bash
test -d "$1" && : >told.$$
until [ -e returned ]; do sleep 0.1; done
echo "$1"/*
END
chmod +x pattern
for directory in {point,bound}-copied; do
    gives 0 "^$directory/file$" ./pattern "$directory"
    told=$((told + 1))
done
misled 0 "" same 'os.listdir(path); os.chmod(path, old.st_mode); os.utime(path)'
misled 1 "$CANCELED" same 'os.utime(path, (old.st_atime, old.st_mtime))'
until_ok 30 all_are_told

say "a crash of the mount does not end these refusals"
kill -9 "$(<point-sudo.pid)"
until_ok 20 grep "took over" point-sudo.log

say "the directories are closed before the mounts reach the cluster again"
cat {whole,same,point-*,unknown-*}.pid | xargs kill -STOP
up --nodes 1
chgrp 1500 "$M"/{point,bound,unknown}-*
chmod 2750 "$M"/{point,bound,unknown}-*
touch -d @1000000000 "$M"/*
sync "$M"
cat {whole,same,point-*,unknown-*}.pid | xargs kill -CONT
touch returned
for pid in "${waiters[@]}"; do wait "$pid"; done

shows "2770 1500" unknown-chmod
for kind in "${KINDS[@]}"; do
    shows "2770 1500" "$kind-chmod"
    for use in setfacl sudo; do shows "$CLOSED" "$kind-$use"; done
    for copy in cp rsync {shallow,tar,bsdtar,cpio}/"$kind-copied"; do shows "$CLOSED" "$kind/$copy"; done
    shows "2750 0" "$kind/mode"
    shows "750 0" "$kind/acl"
    for copy in owner group; do shows "755 1500" "$kind/$copy"; done
    expect 0 '^1000000000$' stat -c %Y "$kind/time"
    test -e "$kind-own/hosts"
done
for directory in {point,bound,unknown}-own; do
    shows "$CLOSED" "$directory"
    refute test -e "$directory/alike"
done
grep "gets ECANCELED" whole.log
