#!/usr/bin/env bash
# limit: 600
# writeback: long
# Backups, snapshots, undelete, MapReduce, defragmentation, scrubs, fallocate and ENOSPC work when each byte is on one of
# three members, and the files that a forced removal damages are the ones that it names.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
make_cluster --by-hand node,size=40M node,size=40M node,size=40M
q copies 1 -C "$C"
q volume create -C "$C" /scratch --no-snapshots

say "defragmentation passes over data that is unreachable, and returns to it"
head -c 4800000 /dev/urandom >fragments
lead=$(leader)
dd if=fragments of="$M/fragments" bs=16000 oflag=sync status=none
q snapshot create -C "$C" delays-rewriting
placed 1
absent=$(placement "max((m['held_bytes'], m['id']) for m in members if m['id'] != $lead)[1]")
end "$absent"
await "not member[$absent]['reachable']"
q snapshot delete -C "$C" delays-rewriting
rewritten() { field "$lead" defrag_bytes; }
is_idle() { (($(rewritten) >= $1 && $(field "$lead" defrag_pending) == 0)); }
until_ok 60 is_idle 1
(($(rewritten) < 4800000)) || die "everything was rewritten, so nothing was unreachable"
run_node "$absent"
until_ok 60 is_idle 4800000
cmp fragments "$M/fragments"
rm "$M/fragments"

put_files data 9
put_files scratch 3
placed 1
holds "min(m['held_bytes'] for m in members) > $MIB" || die "a member holds nothing: $(q copies -C "$C")"
until_ok 60 stores_less $((20 * MIB)) 1 2 3
restored() { mkdir "$2" && tar -xf "$1" -C "$2"; }

say "a backup keeps deleted data on members that restart meanwhile"
mkfifo pipe
q backup -C "$C" --quiet - >pipe &
backup=$!
exec 7<pipe
dd bs=512 count=1 iflag=fullblock status=none <&7 >full.tar
rm -r "$M/data" "$M"/scratch/*
put_files churn 3
rm -r "$M/churn"
lead=$(leader)
for n in 1 2 3; do
    [ $n != "$lead" ] || continue
    end $n
    run_node $n 7<&-
    healthy
    [ "$(field "$n" backups)" = 0 ] || die "node $n has replayed the pin, so the restart tests nothing"
done
cat <&7 >>full.tar
exec 7<&-
exits_with 0 $backup
restored full.tar full
diff -r data full/data
diff -r scratch full/scratch
await "sum(bytes_by_copies) == 0"

say "restore, snapshots, increments, a volume's backup and undelete"
cp -r data "$M"
cp scratch/* "$M/scratch"
q snapshot create -C "$C" one
rm "$M"/data/[1-8]
put_files later 2
q snapshot create -C "$C" two
placed 1
diff -r data "$M/.snapshots/one/data"
q backup -C "$C" --quiet --snapshot two --since one increment.tar
restored increment.tar increment
diff -r later increment/later
q backup -C "$C" --quiet --path scratch volume.tar
q restore -C "$C" --quiet volume.tar --to copy
diff -r scratch "$M/copy"
q undelete "$M/data/1"
cmp data/1 "$M/data/1"

say "MapReduce reads data of all members"
mkdir "$M/text"
for i in 1 2 3 4; do seq 200000 | tr 0-9 a-j | cut -c1-3 >"$M/text/$i"; done
placed 1
q mr run --app wc --input "$M/text" --output "$M/counts" --workers 2 --workdir "$WORK"
diff <(cat "$M"/text/* | sort | uniq -c | awk '{ print $2, $1 }') <(cat "$M"/counts/part-* | tr '\t' ' ' | sort)

say "a scrub finds nothing to repair, and reads each byte about once"
until_ok 60 is_idle 0 # A scrub skips the data that is rewritten after its start.
placed 1
q scrub -C "$C"
scrubbed=0
for n in 1 2 3; do
    [ "$(field $n scrub_last_repaired)$(field $n scrub_last_unrepaired)" = 00 ] || die "node $n found damage"
    scrubbed=$((scrubbed + $(field $n scrub_last_bytes)))
done
holds "sum(bytes_by_copies) <= $scrubbed < 2 * sum(bytes_by_copies)" || die "the scrubs read $scrubbed bytes"

say "df offers more than one disk has, fallocate reserves it, and writes end with ENOSPC"
rm -r "$M/text" "$M/counts" "$M"/copy/*
placed 1
offered=$(available)
((offered > 40 * MIB)) || die "df offers only $offered bytes"
expect 1 "No space left" fallocate -l 120M "$M/reserved"
fallocate -l 8M "$M/reserved"
expect 1 "No space left" dd if=/dev/zero of="$M/filler" bs=256K conv=fsync
filled=$(stat -c %s "$M/filler")
((filled + 8 * MIB > offered * 8 / 10)) || die "only $filled of $offered bytes could be written"
dd if=/dev/zero of="$M/reserved" bs=256K count=32 conv=notrunc,fsync status=none
rm "$M/filler" "$M/reserved"
has_space() { (($(available) > offered * 8 / 10)); }
until_ok 90 has_space
put_files after 2
put_files churn 4 # The newest entries stay readable in every log.
placed 1
rm -r "$M/churn"

say "a forced removal names exactly what it damages"
placed 1
end 3
expect 0 "snapshot one" q member remove 3 --force -C "$C"
listed=$said
C=1=$(addr 1),2=$(addr 2)
damaged=0
for file in data/1 data/9 later/1 later/2 scratch/{1,2,3} after/{1,2}; do
    if q kv -C "$C" --timeout 60s get "$file" 2>error | cmp -s - "$file"; then
        refute grep -q " $file " <<<"$listed"
    else
        grep -q " $file " <<<"$listed" || die "$file is damaged ($(cat error)), but was not listed in: $listed"
        expect 0 "lost, at least in part: .* of $file" q status -C "$C"
        damaged=$((damaged + 1))
    fi
done
((damaged > 0)) || die "no file was damaged"
