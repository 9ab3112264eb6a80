#!/usr/bin/env bash
# limit: 400
# A refused change of the members, disks or snapshots leaves the cluster as it was, and able to write. If the refusal names
# an amount of space, the command succeeds with that much more.
# shellcheck source=tests/real/lib/copies.sh
. "$TOP/tests/real/lib/copies.sh"
make_cluster node,size=200M,store=900M node,size=1G node,size=200M
export QUORUMFS_CLUSTER=$C
q snapshot schedule --off
q copies 2
dd if=/dev/zero of="$M/data" bs=1M count=200 conv=fsync status=none
q snapshot create kept
await "moving_bytes == short_bytes == 0"

state() {
    seats "$C"
    placement "copies, [(m['id'], m['state']) for m in members]"
    q disk list | awk '$1 == 1 { print $2, $3, $NF }'
    ls "$M" "$M/.snapshots"
}
writes() { dd if=/dev/zero of="$M/.probe" bs=1M count=4 conv=fsync status=none; }
# refused PATTERN ARGUMENT...
refused() {
    say "${*:2}"
    state >before
    expect "[14]" "$1" q "${@:2}"
    state | diff before -
    until_ok 10 writes
}
# add_named_space NODE enlarges its data directory by the amount in the last message.
add_named_space() {
    local amount
    amount=$(grep -Po "add \K[0-9.]+[KMG](?= to node $1)" <<<"$said" | numfmt --from=iec)
    mount -o "remount,size=$(($(df -B1 --output=size "$D/n$1" | tail -1) + ${amount:?$said}))" "$D/n$1"
}

filesystem tiny 40M
filesystem frozen 100M
mount -o remount,ro frozen
refused "would be full" copies 3
refused "need as many storage members" copies 4
refused "cannot move" member remove 2
refused "cannot move" leave --dir m2
refused "node 9" member promote 9
refused "is node 2, not node 9" member add "9=$(addr 2)"
refused "is node 2, not node 9" member replace 3 "9=$(addr 2)"
refused "Read-only" disk add frozen --dir m1
refused "would not fit" disk replace "$D/store1.1" tiny --dir m1
refused "exists" snapshot create kept
refused "no snapshot" snapshot delete absent
refused "absent" undelete --replace --from kept "$M/data" "$M/absent"
halt m2
halt m3
expect 1 "no leader is reachable. Nothing was changed" q disk replace "$D/store1.1" tiny --dir m1
[ -z "$(ls -A tiny)" ] || die "the refused disk was prepared"
filesystem large 900M
expect 0 "no leader is reachable to confirm" q disk replace "$D/store1.1" large --dir m1
q up --dir m2
q up --dir m3
await "all(m['reachable'] for m in members)"
refused "would not fit" disk remove large --dir m1
add_named_space 1
q disk remove large --dir m1
writes

say "the size of an absent member is not guessed after a restart"
halt_all
q up --dir m1 &
q up --dir m2
wait $!
await "not member[3]['reachable'] and member[2]['reachable'] and member[1]['reachable']"
refused "node 3[^,]*, which has not reported its size" copies 3
q up --dir m3
await "member[3]['reachable']"
refused "would be full" copies 3
add_named_space 3
until_ok 10 q copies 3
await "copies == 3 and moving_bytes == short_bytes == 0"
writes

say "a successor is too small, at the address of the dead member"
halt m3
await "not member[3]['reachable']"
disk 4 220M
join=(join "$(q token create --replace 3)" --dir m4 --data "$D/n4" --address "$(addr 3)" --no-mount)
refused "too small" "${join[@]}"
mount -o remount,size=300M "$D/n4" # The data alone would fit, but not beside the log's reserve.
refused "too small" "${join[@]}"
add_named_space 4
q "${join[@]}"
seats_are "$C" "1:voter 2:voter 4:voter"
await "copies == 3 and moving_bytes == short_bytes == 0"
writes
cmp -n 200M "$M/data" /dev/zero
