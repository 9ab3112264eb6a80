#!/usr/bin/env bash
# MapReduce reads each file once and each record exactly, knows columns by name, and skips only bad records.
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1
second_mount
export M M2=$WORK/m2 D
TMPDIR=$WORK python3 -B "$TOP/tests/real/mr/mr_records.py"

say "a launched worker finds its job in another mount, although an earlier mount hangs"
mkdir "$WORK/m3" "$M/moved"
mount_at "$D" "$WORK/m3"
echo word >"$M/moved/in"
cat >"$WORK/launcher" <<END
#!/bin/sh
exec unshare --mount sh -c 'umount -l "$M" && exec "\$@"' sh "\$@"
END
chmod +x "$WORK/launcher"
kill -STOP "$(cat "$WORK/m2.pid")"
expect 137 '' timeout -s KILL 0.2 stat "$WORK/m2/absent"
status=0
timeout -k 1 "$(deadline 20)" "$QFS" mr run --launcher "$WORK/launcher" --listen "unix:$WORK/socket" --app wc --input "$M/moved/in" \
    --output "$M/moved/out" || status=$?
kill -CONT "$(cat "$WORK/m2.pid")"
[ $status = 0 ] || die "the job ended with status $status"
[ "$(cat "$M"/moved/out/part-*)" = "$(printf 'word\t1')" ] || die "wrong output"
