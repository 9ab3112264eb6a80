#!/usr/bin/env bash
# limit: 400
# writeback: yes
# A join with --hosts gives SQLite's rows. On a full disk or cluster a job publishes nothing, and can be resumed later.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
cd "$WORK"
mkdir "$D" small work
mount -t tmpfs -o size=2G none "$D"
mount -t tmpfs -o size=1M none small
teardown() { umount -l "$D" "$WORK/small"; }
# shellcheck disable=SC2119
up
awk 'BEGIN { print "nr,customer,note"; for (n = 0; n < 40000; n++) printf "%d,%d,%090d\n", n, n % 1000, n }' >orders
awk 'BEGIN {
    print "id,name"
    for (n = 0; n < 8000; n++) printf n < 1000 ? "%d,name%d\n" : "x%d,%01000d\n", n % 900, n
}' >customers
want() { sqlite3 -cmd '.import --csv orders o' -cmd '.import --csv customers c' -tabs :memory: "$1" | LC_ALL=C sort; }
want 'select o.*, name from o join c on customer = id' >inner
want 'select o.*, name from o left join c on customer = id' >left
want 'select * from o where customer not in (select id from c)' >anti
has_rows() { LC_ALL=C sort "$1"/part-* | cmp - "$2"; }
join=(--app join --input orders --with customers --on customer=id --input-format csv --header --split-size 1200k)
hosts=(--hosts localhost:2 --workdir work)

say "every kind and method with --hosts"
for memory in 8M 64M; do
    for kind in inner left anti; do
        q mr run "${join[@]}" "${hosts[@]}" --join $kind --memory $memory --reducers 2 --output "$M/out" --replace
        has_rows "$M/out" $kind
    done
done

for memory in 8M 64M; do
    for places in "small out" "work small/out"; do
        read -r workdir output <<<"$places"
        say "--memory $memory, --workdir $workdir and --output $output, where small is full"
        mount -o remount,size=1M small
        expect 1 'space' q mr run "${join[@]}" --memory $memory --workers 2 --workdir "$workdir" --output "$output"
        refute test -e "$output"
        mount -o remount,size=100M small
        q mr run --resume "$output" --workers 2 --workdir "$workdir"
        has_rows "$output" inner
        rm -rf out small/* small/.out.*
    done
done

say "the cluster fills up after the first pieces of a map-only job"
cat >map <<'END'
while [ "$MR_TASK" = 3 ] && [ ! -e go ]; do sleep 0.1; done
exec cat
END
"$QFS" mr run --input orders --split-size 1200k --map 'sh map' --reducers 0 "${hosts[@]}" --output "$M/copy" >said 2>&1 &
job=$!
has_pieces() { [ "$(find "$M" -name 'piece-*' -size +1024k | wc -l)" = 3 ]; }
until_ok 60 has_pieces
mount -o remount,size=$(($(df -BM --output=used "$D" | tr -dc 0-9) + 60))M "$D"
is_full() { ! dd if=/dev/urandom of="$M/ballast" bs=1M count=1 oflag=append conv=notrunc,fsync 2>/dev/null; }
until_ok 60 is_full
touch go
refute wait "$job"
grep -q 'space\|full' said || die "the job did not name the cause: $(cat said)"
refute test -e "$M/copy"
mount -o remount,size=2G "$D"
until_ok 60 q mr run --resume "$M/copy" "${hosts[@]}"
cat "$M"/copy/part-* | cmp - orders
down
