#!/usr/bin/env bash
# limit: 300
# tier: gate
# The bands, stores, witness and machine rows that release 0.4.0 wrote are taken over, with the same number of copies.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
tar -xJf "$TOP/tests/fixtures/${RELEASE:-0.4.0}.tar.xz" -C "$D"
mv "$D"/store? /run
for n in 1 2; do run_node $n --store /run/store$n; done
run_node 3 --witness
healthy
placed 2
holds "copies == 2 and member[3]['witness']"
[ "$(field 2 host)" = host2 ] || die "the machine rows are missing"

for n in 1 2; do
    say "everything is readable without node $n"
    end $n
    mount_cluster "$WORK/without$n"
    listing "$WORK/without$n" | diff "$D/listing" -
    listing "$WORK/without$n/.snapshots" | diff "$D/snapshots" -
    umount "$WORK/without$n"
    run_node $n --store /run/store$n
    healthy
done
agree

if [ -e "$D/backup.tar" ]; then
    say "the backup gives the same files"
    q restore -C "$C" --to restored "$D/backup.tar"
    mount_cluster "$M"
    listing "$M/restored" | diff "$D/listing" -
fi
