#!/usr/bin/env bash
# limit: 200
# tier: gate
# writeback: yes
# A program that runs from one mount cannot be overwritten through another, but it can be replaced.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# shellcheck source=tests/real/lib/exclusive.sh
. "$TOP/tests/real/lib/exclusive.sh"
up --nodes 1
mkdir a
mount_at --pidfile a.pid --log a.log "$D" "$WORK/a"
SLEEP=$(type -P sleep) TRUE=$(type -P true)
# An empty append changes nothing, so it may come before the mount has its lease.
is_busy() { expect 2 'Text file busy' sh -c ": >>$M/sleep"; }
start() {
    install "$SLEEP" "$M/sleep"
    a/sleep 600 &
    program=$!
    until_ok 10 test "/proc/$program/exe" -ef a/sleep
    until_ok 10 sh -c "! (: >>$M/sleep)"
}
# The program must have lived until now.
stop() { kill "$program" && exits_with 143 "$program"; }

say "every way to overwrite it is refused"
start
for change in "cp $TRUE sleep" 'echo >sleep' 'truncate -s 1 sleep' "dd if=$TRUE of=sleep conv=notrunc" \
    'fallocate -p -l 4096 sleep' "python3 -c 'open(\"sleep\", \"r+b\")'"; do
    expect '[12]' 'Text file busy' env -C "$M" sh -c "$change"
done
expect 1 'program that runs' kv put --in-place sleep x
expect 1 'program that runs.*delete the key' kv append sleep x
cmp "$SLEEP" a/sleep
expect 0 "^held +exec +read .*:$WORK/a  sleep$" q locks -C "$D"
q locks -C "$D" --json | grep '"kind": "exec"'

say "its attributes and names can change"
chmod 700 "$M/sleep"
touch "$M/sleep"
mv "$M/sleep" "$M/moved"
ln "$M/moved" "$M/sleep"
rm "$M/moved"
is_busy

say "it stays protected after an upgrade and a crash of its mount, and only until it ends"
q mount --upgrade a
until_ok 10 sh -c "! (: >>$M/sleep)"
crash a
until_ok 10 sh -c "! (: >>$M/sleep)"
is_busy
stop
until_ok 5 cp "$TRUE" "$M/sleep"
until_ok 5 sh -c "! '$QFS' locks -C $D | grep exec"
a/sleep

say "installers replace it"
printf new >new
for change in "cp -f new $M/sleep" "install new $M/sleep" "'$QFS' kv -C $D put sleep new" \
    "'$QFS' kv -C $D delete sleep && '$QFS' kv -C $D append sleep new"; do
    start
    sh -c "$change"
    cmp new a/sleep
    cmp "$SLEEP" "/proc/$program/exe"
    stop
done

say "a descriptor that was opened earlier cannot write either"
cp "$SLEEP" "$M/early"
exec 5<>"$M/early"
a/early 600 5>&- &
program=$!
until_ok 10 sh -c "! (: >>$M/early)"
expect 1 'Text file busy' sh -c "head -c 9 /dev/zero >&5"
exec 5>&-
cmp "$SLEEP" a/early
stop

say "a copy that has begun finishes, also across an upgrade of its mount, and then the program is protected"
cat "$SLEEP" <(head -c 2M /dev/urandom) >build
install /dev/null "$M/late"
exec 5>"$M/late"
head -c 1M build >&5
a/late 600 5>&- &
program=$!
until_ok 10 sh -c "! (: >>$M/late)"
dd if=build bs=512k skip=2 count=1 >&5
q mount --upgrade "$M"
until_ok 10 sh -c "! (: >>$M/late)"
dd if=build bs=512k skip=3 >&5
exec 5>&-
cmp build a/late
until_ok 10 sh -c "! (: >>$M/late)"
expect 1 'Text file busy' cp "$TRUE" "$M/late"
stop

say "a script is not protected, as on one machine"
printf '#!/bin/sh\ntouch started; sleep 600\n' >"$M/script"
chmod +x "$M/script"
setsid a/script &
program=$!
until_ok 10 test -e started
echo '# changed' >>"$M/script"
kill -- "-$program"
