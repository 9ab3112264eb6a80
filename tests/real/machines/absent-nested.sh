#!/usr/bin/env bash
# A filesystem that is mounted below the mount stays there when a lookup on the way to it times out, is refused, or is in
# flight during a crash. Linux 6.1 and 6.12 detach it after any of these, and later kernels only after the crash.
# shellcheck source=tests/real/lib/absent.sh
. "$TOP/tests/real/lib/absent.sh"
chmod 755 "$WORK"
C=$D
mkdir soft hard
attach() { q mount -o "quickstat,$2" --pidfile "$WORK/$1.pid" --log "$1.log" "$D" "$1"; }
waiters=()
gives() { expect "$@" & waiters+=($!); }
collect() { for pid in "${waiters[@]}"; do wait "$pid"; done; waiters=(); }
# waits_in_lookup PATTERN... requires that the process with each command line has passed the mount point.
waits_in_lookup() {
    for pattern in "$@"; do
        until_ok 30 sh -c "grep -q fuse_dentry_revalidate /proc/\$(pgrep --ns $$ --nslist net -xf '$pattern')/stack"
    done
}
begin_outage() {
    kill -STOP "$(pid_of 1)"
    for point in soft hard; do until_ok 30 has_no_lease $point; done
    within 10 stat -f hard
    until_ok 10 stat soft
}
all_are_mounted() {
    for point in soft hard; do
        for path in service/local/file top/file settings; do expect 0 '^local$' cat "$point/$path"; done
        expect 0 '^local$' nsenter --mount --root --target "$container" cat "$WORK/$point/private/local/file"
    done
}

up --nodes 1
mkdir -p "$M"/{service/local,top,private/local,plain}
echo cluster | tee "$M"/{service,private,plain}/file >"$M/settings"
echo local >settings
attach soft soft,timeout=4s
attach hard hard
# shellcheck disable=SC2016 # The inner shell expands it.
unshare --mount sh -ec 'for local in "$@"; do mount -t tmpfs none $local; echo local >$local/file; done
    touch ready; exec sleep 600' sh {soft,hard}/private/local &
container=$!
until_ok 20 test -e ready
for point in soft hard; do
    for local in service/local top; do mount -t tmpfs none $point/$local && echo local >$point/$local/file; done
    mount --bind settings $point/settings
    cat $point/plain/file
done
all_are_mounted

say "lookups time out"
begin_outage
for name in service private plain; do gives 1 "timed out" cat soft/$name/file; done
for path in top/file settings; do gives 1 "Interrupted system call" cat soft/$path; done
gives 1 TimeoutError /usr/bin/python3 -c 'open("soft/top/file")'
gives 1 TimeoutError /usr/bin/python3 -c 'import os; os.open("soft/service", os.O_PATH)'
collect

say "the mount crashes"
for path in service/file private/file top/file settings; do gives 1 "Interrupted system call" cat hard/$path; done
waits_in_lookup "cat hard/"{service/file,private/file,top/file,settings}
kill -9 "$(<hard.pid)"
collect
until_ok 20 grep "took over" hard.log
kill -CONT "$(pid_of 1)"
until_ok 30 cat soft/plain/file
all_are_mounted

say "a user has lost the right to pass the mount point"
begin_outage
user=(setpriv --reuid 2001 --regid 2001 --clear-groups)
gives 1 "Permission denied" "${user[@]}" cat hard/service/file
gives 1 "Permission denied" "${user[@]}" stat hard/private
gives 1 "Interrupted system call" "${user[@]}" cat hard/top/file
gives 1 PermissionError "${user[@]}" /usr/bin/python3 -c 'open("hard/settings")'
waits_in_lookup "cat hard/"{service,top}/file "stat hard/private" ".*hard/settings.."
kill -STOP "$(<hard.pid)"
kill -CONT "$(pid_of 1)"
chmod 700 "$M"
kill -CONT "$(<hard.pid)"
collect
all_are_mounted
