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
expect 1 'contains the volume /nest/inner' q volume create /nest
expect 1 '/outside has hard links both inside and outside' q volume create /linked
expect 1 'exceeds the limit' q volume create /data --size 1M
expect 1 'exceeds the limit' q volume create /data --files 3
expect 1 '[Nn]ot a directory' q volume create /outside
expect 2 'cannot be combined' q volume set /nest/inner --standby --no-standby
expect 0 'Nothing was changed' q volume create /data --size 1G --dry-run
expect 0 'Nothing was changed' q volume create /new --dry-run
[ "$(q volume list --json | grep -c '"path"')" = 1 ] || die "something has changed: $(q volume list)"
refute test -e "$M/new"

say "open files, unsent changes and inode numbers stay"
q snapshot create before
cp -a "$M/data" before
q backup --snapshot before full.tar
q backup --snapshot before --path /data part.tar
q mount -o writeback --log cached.log "$D" cached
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

say "an increment, undelete and a rollback reach across the change"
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
rm "$M/data/sub/1"
q undelete "$M/data/sub/1" --from before
cmp before/sub/1 "$M/data/sub/1"
q volume rollback /data before
diff -r before cached/data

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
