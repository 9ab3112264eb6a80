#!/usr/bin/env bash
# limit: 300
# Many large values come at once, more than fits on the disk that all nodes share: some are refused, and deleting works. (All
# were taken, and the nodes had no space left to log a deletion.)
. "$TOP/tests/real/lib/lib.sh"
mkdir "$D"
mount -t tmpfs -o size=200M none "$D"
members=1=$(addr 1),2=$(addr 2),3=$(addr 3)
C=$(addr 1),$(addr 2),$(addr 3)
for i in 1 2 3; do node $i --cluster "$members" --new --segment 1M & done
until_ok 60 "$QFS" kv -C "$C" put before x
l=$(leader)
head -c 4000000 /dev/zero > "$WORK/value"
say "they come while the others are frozen, so that none is logged"
for i in 1 2 3; do [ $i = "$l" ] || kill -STOP "$(pid_of $i)"; done
for i in $(seq 40); do
    "$QFS" kv -C "$C" put "k$i" "@$WORK/value" 2> "$WORK/put$i" & writers[i]=$!
done
sleep 1     # The freeze must be shorter than the election timeout.
for i in 1 2 3; do kill -CONT "$(pid_of $i)"; done
"$QFS" kv -C "$C" --timeout 60s delete before || die "deleting: exit $?"
refused=0
for i in $(seq 40); do wait "${writers[i]}" || refused=$((refused + 1)); done
say "$refused of 40 are refused"
[ $refused -gt 0 ] && [ $refused -lt 40 ] || die "$refused of 40 are refused"
[ "$(cat "$WORK"/put* | grep -c "nearly full")" = $refused ] || die "other errors: $(cat "$WORK"/put*)"
for i in $(seq 40); do "$QFS" kv -C "$C" delete "k$i" || true; done 2> /dev/null
say "there is room again"
until_ok 60 "$QFS" kv -C "$C" put after "@$WORK/value"
say "df tells what can be written, not what is free on a disk that all share"
m2=$WORK/m2; mkdir "$m2"; mount_at --pidfile "$WORK/m2.pid" "$C" "$m2"
free() { df -B1M --output=avail "$m2" | tail -1; }
q kv -C "$C" delete after
has_room() { [ "$(free)" -gt 44 ]; }  # The deleted values are freed gradually.
until_ok 60 has_room
told=$(free) n=0
while head -c 1000000 /dev/urandom 2> /dev/null > "$m2/f$n"; do n=$((n + 1)); done 2> /dev/null
say "$told MiB were free, $n MB were written, $(free) MiB are left"
[ $n -ge $((told / 2)) ] && [ $n -le $((told * 3 / 2)) ] && [ "$(free)" -le 5 ] || die "df"
rm "$m2"/f*; umount "$m2"
for i in 1 2 3; do end $i; done
until_ok 20 umount "$D"     # once those that were killed are gone
