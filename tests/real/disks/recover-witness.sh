#!/usr/bin/env bash
# The witness's log is recovered. Its newest entry is thin, and the machine that has the data does not know that the entry
# is committed. Each form of `recover` brings that data back.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
tuning=(--heartbeat 1s) # A busy test machine must not make a member look late.
make_cluster --by-hand node node witness
until_ok 30 q transfer -C "$C" 1
follower=$(pid_of 2)
has_newest() { grep -rqs "attempt $attempt" "$D/n$1"; }
for attempt in $(seq 10); do
    yes "attempt $attempt" | head -c 200000 >value
    dd if=value of="$M/key$attempt" bs=1M conv=fsync status=none
    kill -STOP "$follower"
    q kv -C "$(addr 1)" --timeout 60s put later value
    has_newest 3 || break
    kill -CONT "$follower"
    sleep 2
done
end 2
umount "$M"
end 1
end 3
refute has_newest 3
cp -a "$D/n2" "$D/n3" .
cp -a n2 unusable
shred -n 0 -z -x unusable/meta
truncate -s 8K unusable/ckpt-0000000000100000 # The log does not reach this damaged checkpoint.
C=$(addr 3)

recover_witness() {
    rm -r "$D/n2" "$D/n3"
    cp -a n2 n3 "$D"
    expect 0 "is now cluster" q recover --from-survivor "$D/n3" "$@" --address "$C" --yes
}
has_value() { q kv -C "$C" --timeout 60s get "key$attempt" | cmp - value; }

say "both directories are named"
recover_witness --from-survivor "$D/n2"
refute grep "none of these copies" <<<"$said"

say "the data is copied afterwards, with or without the other machine's log"
for source in "$D/n2" unusable; do
    recover_witness
    grep -q "none of these copies" <<<"$said" || die "the loss is not reported: $said"
    run_node 3
    for key in first second; do q kv -C "$C" --timeout 60s put $key value; done
    end 3
    q recover --from-survivor "$source" --copy-to "$D/n3" --yes
    run_node 3
    has_value
    end 3
done

say "a directory without a usable log is named at once, and the witness counts as a copy"
recover_witness --from-survivor unusable
grep -q "was copied from the other survivors" <<<"$said" || die "nothing was copied: $said"
run_node 3 --witness
has_value
await "bytes_by_copies[1] >= 200000"
end 3

say "a directory that cannot serve as a source is named"
run_node 4 --cluster "4=$(addr 4)" --new
q kv -C "$(addr 4)" --timeout 60s put key value
end 4
mv "$D/n4" foreign
shred -n 0 -z -x foreign/meta foreign/meta-twin
truncate -s 8K foreign/ckpt-0000000000100000
recover_witness --from-survivor foreign
grep -q "foreign: its file data is not used: it is of another cluster" <<<"$said" || die "it is not named: $said"

say "the other machine rejoins"
recover_witness --survivor 2
run_node 3
q recover --from-survivor "$D/n2" --rejoin "$C" --yes
run_node 2
has_value
