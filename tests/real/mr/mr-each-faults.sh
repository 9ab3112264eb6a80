#!/usr/bin/env bash
# writeback: yes
# `mr each` converts images on two mounts while a worker, the leader and the coordinator are killed. Every result equals
# that of a direct conversion, and finished files are not converted again.
. "$TOP/tests/real/lib/lib.sh"
command -v cjpeg >/dev/null || skip "this case needs libjpeg-turbo-progs"
cd "$WORK"
up
second_mount
mkdir -p work held want/album "$M/in/album"
for n in $(seq 10 39); do
    { echo "P6 96 96 255" && head -c $((96 * 96 * 3)) /dev/urandom; } >"$M/in/album/_DSC $n.ppm"
    cjpeg -outfile "want/album/_DSC $n.jpg" "$M/in/album/_DSC $n.ppm"
done

# From the task in the file "limit" on, the converter gets half of its image and then waits.
cat >convert <<'END'
echo "$MR_TASK $2" >>ran
{
    head -c 15000 "$1"
    until [ "$MR_TASK" -lt "$(cat limit)" ] 2>/dev/null; do touch "held/$MR_TASK"; sleep 0.1; done
    tail -c +15001 "$1"
} | cjpeg -outfile "$2"
END
# hold_at N: waits until the two workers are inside the tasks N and N + 1.
hold_at() {
    echo "$1" >limit
    until_ok 120 test -e "held/$1" -a -e "held/$(($1 + 1))"
}
start_worker() {
    "$QFS" mr worker --wait m2/out --workdir work &
    worker=$!
}
starts() { grep -cE "^($1) " ran; }

echo 0 >limit
"$QFS" mr each --input "$M/in" --output "$M/out" --workers 1 --workdir work -- sh convert '{}' '{out.}.jpg' &
coordinator=$!
start_worker

say "a worker"
hold_at 5
kill -9 $worker
exits_with 137 $worker
start_worker

say "the leader"
hold_at 12
[ "$(starts '5|6')" -gt 2 ] || die "the killed worker had no task"
kill_node "$(leader)"

say "the coordinator"
hold_at 22
kill -9 $coordinator
exits_with 137 $coordinator
refute test -e "$M/out"
early=$(starts '[0-9]')
echo 99 >limit
q mr each --resume m2/out --workers 1 --workdir work
wait $worker

diff -r -x _SUCCESS -x _counters want "$M/out" || die "the results differ from those of a direct conversion"
[ "$(starts '[0-9]')" = "$early" ] || die "finished files were converted again"
grep -qF "$WORK/m2/" ran || die "the second mount converted nothing"
umount m2
down
