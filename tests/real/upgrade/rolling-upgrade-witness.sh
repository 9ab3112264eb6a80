#!/usr/bin/env bash
# limit: 400
# release: 0.14.0
# Two machines and a witness are upgraded from 0.14.0 while `verify` runs on an old and a current mount. The witness
# is spared large writes afterwards, and its log serves a recovery.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.14.0)
tuning=(--heartbeat 1s) # A busy test machine must not make a member look late.
QFS=$OLD make_cluster --by-hand node node witness
mount_cluster "$WORK/m2"
(until [ -e stop ]; do q verify --atomic-reads --processes 1 --time 4s "$M" "$WORK/m2"; done) &
verifier=$!
until_ok 30 compgen -G "$M/quorumfs-verify.*/*"

upgrade() {
    local pid
    q member ok-to-stop -C "$C" "$1" --wait 90s
    pid=$(pid_of "$1")
    kill "$pid"
    wait "$pid"
    run_node "$@"
    healthy
}
# put_text NAME writes 1 MiB that can be recognized on a disk.
put_text() {
    mkdir -p texts "$M/texts"
    yes "the text of $1" | head -c $MIB >"texts/$1"
    dd if="texts/$1" of="$M/texts/$1" bs=1M conv=fsync status=none
}
has_text() { grep -rqs "the text of $2" "$D/n$1"; }

upgrade 3 --witness
upgrade 1
until_ok 30 q transfer -C "$C" 1
put_text mixed
upgrade 2
has_switched() { [ "$(field "$1" format_level)" = 0.15.0 ]; }
for n in 1 2 3; do until_ok 30 has_switched $n; done
put_files during 4
touch stop
wait $verifier || die "verify failed during the upgrade"
placed 2

say "the witness is spared"
put_text upgraded
agree
refute has_text 3 upgraded
for n in 1 2; do has_text $n upgraded || die "node $n lacks the data"; done

say "recover completes the witness's log from a storage machine"
umount "$M" "$WORK/m2"
end 2
for dir in texts during; do intact $dir; done
q kv -C "$C" --timeout 60s put newest value
end 1
end 3
q recover --from-survivor "$D/n3" --from-survivor "$D/n2" --address "$(addr 3)" --yes
run_node 3
C=$(addr 3)
expect 0 '^value$' q kv -C "$C" --timeout 60s get newest
# recover copies no band of other members, and the text enters one about three seconds after its write.
if ! has_text 3 upgraded; then
    echo "skipped: thin-copy: the text was already in a band, so recover had nothing to copy"
    q recover --from-survivor "$D/n2" --rejoin "$C" --address "$(addr 2)" --yes
    run_node 2 --join "$C"
fi
q kv -C "$C" --timeout 60s get "texts/upgraded" | cmp - "texts/upgraded"
