#!/usr/bin/env bash
# limit: 600
# A directory with files becomes a volume while programs use it, and its earlier snapshots and backups stay usable.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up >/dev/null
export QUORUMFS_CLUSTER=$D
cd "$WORK"
inodes() { find "$1" -printf '%P %i %m %U %T@ %C@\n' | sort; }
mkdir -p "$M"/{data/sub,nest,linked} cached
seq 99999 | tee "$M"/data/sub/{1..20} "$M/linked/file" >"$M/data/report"
ln "$M/data/report" "$M/data/sub/twin"
ln "$M/linked/file" "$M/outside"
q volume create /nest/inner

say "mistakes are refused, and a dry run changes nothing"
mkdir "$M/nest/inner/empty"
refuses() {
    expect 1 "$1" q volume "${@:2}" --dry-run
    expect 1 "$1" q volume "${@:2}"
}
refuses 'contains the volume /nest/inner' create /nest
refuses '/outside has hard links both inside and outside' create /linked
refuses 'exceeds the limit' create /data --size 1M
refuses 'exceeds the limit' create /data --files 3
refuses 'only a new or empty directory' create /data --no-snapshots
refuses 'volume already' create /nest/inner
refuses 'not a volume' set /data --parity
for path in /outside /outside/new; do refuses '[Nn]ot a directory' create $path; done
for name in empty new new/deeper; do refuses 'volumes do not nest' create /nest/inner/$name; done
expect 2 'cannot be combined' q volume set /nest/inner --standby --no-standby
expect 0 'Nothing was changed' q volume create /data --size 1G --dry-run
for path in /new /new/deeper /data/new; do expect 0 'Nothing was changed' q volume create $path --dry-run; done
expect 0 'Nothing was changed' q volume set /nest/inner --parity --no-standby --dry-run
[ "$(q volume list --json | grep -c '"path"')" = 1 ] || die "something has changed: $(q volume list)"
refute test -e "$M/new"

say "open files, unsent changes and inode numbers stay"
q snapshot create before
cp -a "$M/data" before
q backup --snapshot before full.tar
q backup --snapshot before --path /data part.tar
q mount -o writeback --log cached.log --pidfile "$WORK/cached.pid" "$D" cached
exec {log}>cached/data/log
echo first >&$log
mkdir cached/data/unsent
echo late >cached/data/unsent/file
inodes "$M/data/sub" >numbers
q volume create /data --size 1G
echo second >&$log
exec {log}>&-
[ "$(cat "$M/data/log" "$M/data/unsent/file" | xargs)" = "first second late" ] || die "a write is lost"
inodes cached/data/sub | diff numbers -
for root in "$M" cached; do
    expect 0 ' 1.0G ' df -h "$root/data/sub"
    expect 1 'cross-device' ln "$root/data/report" "$root/escaped"
done
expect 1 'volume already' q volume create /data

say "an increment, undelete, a clone and a rollback reach across the change"
q snapshot create after
q backup --snapshot after --since before increment.tar
q backup --snapshot after --since before --path /data part-increment.tar
q restore full.tar increment.tar --to /restored
q restore part.tar part-increment.tar --to /part
for copy in /restored/data /part; do
    diff -r "$M/data" "$M$copy"
    expect 0 $copy q volume list
done
mkdir part
q mount --log part.log "$D:/data" part
for copy in "$M/.snapshots/before/data" part/.snapshots/before; do diff -r before "$copy"; done
umount part
q volume clone /data /clone --from before
diff -r before "$M/clone"
expect 0 ' 1.0G ' df -h "$M/clone"
for key in data/.snapshots/before/sub/1 data/sub/.snapshots/before/1; do q kv get $key | cmp before/sub/1; done
rm "$M/data/sub/1"
q undelete "$M/data/sub/1" --from before
cmp before/sub/1 "$M/data/sub/1"
q volume rollback /data before
diff -r before cached/data

say "names that the border has divided since a snapshot get a copy on each side"
mkdir -p "$M"/media/{a,tv/season,z}
echo episode >"$M/media/a/1"
for name in a/2 tv/1 tv/season/2 z/1; do ln "$M/media/a/1" "$M/media/$name"; done
q snapshot create linked
rm "$M"/media/{a/?,z/1}
q volume create /media/tv
for option in "" --replace; do
    for lost in "a/1 a/2 z/1" "tv/1 tv/season/2" "a/2 tv/1" "a/1 a/2 tv/1 tv/season z"; do
        # shellcheck disable=SC2086 # These are lists of words.
        (cd "$M/media" && rm -rf $lost && q undelete $option --from linked /media)
        diff -r "$M/.snapshots/linked/media" "$M/media"
        expect 0 '^3 3 2 2 3$' xargs < <(stat -c %h "$M"/media/{a/1,a/2,tv/1,tv/season/2,z/1})
    done
done

say "the walk refuses a release, and ends although its command is killed"
mkdir -p "$M/stalled/deep"
echo text >"$M/stalled/deep/file"
ls -lR cached/stalled >/dev/null
cat cached/stalled/deep/file{,,} >/dev/null
is_refused() { { q volume release /stalled --force 2>&1 || true; } | grep -q 'still becoming a volume'; }
kill -STOP "$(cat cached.pid)" # Its leases hold the first walk up.
"$QFS" volume create /stalled --size 1G &
command=$!
(until_ok 5 is_refused) || is_late=true
kill -KILL $command || true
kill -CONT "$(cat cached.pid)"
wait $command || true
[ -z "${is_late-}" ] || die "release --force is not refused during the walk"
q volume create /stalled --size 1G 2>said || grep -q 'volume already' said
expect 0 ' 1.0G ' df -h "$M/stalled"

say "programs that rename and link meanwhile see no error"
for round in 1 2 3; do
    mkdir "$M/busy$round"
    (cd "$M/busy$round" && mkdir {1..30} && touch {1..30}/{1..50})
    for root in "$M" "$WORK/cached"; do
        (
            cd "$root/busy$round"
            for ((n = 0; ; n++)); do
                name=$BASHPID.$n
                mkdir "30/$name" && echo $n >"30/$name/file" && ln "30/$name/file" "2/$name" && mv "30/$name" 1/ || exit
                [ ! -e "$WORK/stop$round" ] || exit 0
            done
        ) &
        writers+=($!)
    done
    sleep 0.3
    q volume create "/busy$round"
    touch "stop$round"
    for pid in "${writers[@]}"; do wait "$pid"; done
    writers=()
    sync cached
    files=$(find "$M/busy$round" -mindepth 1 -printf '%i\n' | sort -u | wc -l)
    expect 0 "\"files\": ($files|$((files + 1))),?$" q volume list --json "/busy$round"
    q volume delete "/busy$round" --recursive --yes --no-undo
done
umount cached
agree
