#!/usr/bin/env bash
# limit: 300
# Archives carry the setting for compression, and a restore that cannot fit writes nothing.
. "$TOP/tests/real/lib/cluster.sh"
. "$TOP/tests/real/lib/compression.sh"
filesystem "$WORK/small" 200M
C=$WORK/small/m M=$WORK/small/m/mnt
export QUORUMFS_CLUSTER=$C
teardown() { halt "$C"; }
setting_is() { [ "$(compression_field "$C" enabled)" = "$1" ] || die "the setting is not $1"; }
has_setting() { head -c 10K "$1" | grep -aq trusted.quorumfs.compression; }
reset() { rm -rf "${M:?}"/* && q compression off >/dev/null; }
# refused PATTERN ARGUMENT...
refused() {
    find "$M" -ls >before
    expect 1 "nothing was restored.*$1" q restore "${@:2}"
    find "$M" -ls | diff before -
}
logs() { yes "GET /shop/item 200" | head -c 130M; }

q init --dir "$C" --address "$(addr 1)" --compression >/dev/null
q snapshot schedule --off
mkdir "$M/few"
log_lines 900000 >"$M/few/lines"
logs | dd of="$M/logs" bs=1M iflag=fullblock conv=fsync status=none
q backup --path few few.tar
q snapshot create on
q backup --path few --snapshot on full.tar
halt "$C"
q backup --from-survivor "$C/n1" all.tar.zst
q up --dir "$C" >/dev/null
q compression off
q snapshot create off
q backup --path few --snapshot off --since on later.tar
for name in on off; do q snapshot delete $name; done

say "an empty cluster takes the setting, and so holds more than its disk"
reset
expect 0 "turned compression on" q restore all.tar.zst
logs | cmp - "$M/logs"
setting_is true
expect 1 "No such attribute" getfattr -n trusted.quorumfs.compression "$M"
reset
q restore --quiet --to piped - < <(cat few.tar) 2>said
refute test -s said
(($(compression_field "$C" stored_bytes) < 300000)) || die "the first write was not compressed"

say "the last archive of a chain decides"
reset
q restore full.tar later.tar
setting_is false

say "a cluster with files keeps its setting"
expect 0 "stays off.*already has files.*quorumfs compression on" q restore --to few few.tar
refused 'need 13[01].*after .quorumfs compression on. they need' --to all all.tar.zst
setting_is false
q compression on
q restore --to all all.tar.zst

say "only an admin changes the setting"
reset
q cert issue --ca "$C/tls" --name writer --role read-write --out writer.pem
refused "quorumfs compression on" --identity writer.pem all.tar.zst
expect 0 "stays off.*role admin" q restore --identity writer.pem few.tar
setting_is false

say "an attribute that tar has extracted is not the setting"
tar -xf few.tar -C "$M" --xattrs --xattrs-include='*' --warning=no-unknown-keyword
getfattr -n trusted.quorumfs.compression "$M"
q backup plain.tar
has_setting few.tar
refute has_setting plain.tar

say "data that does not shrink is refused, but holes need no space"
head -c 1M /dev/urandom >block
for _ in {1..130}; do cat block; done >noise
truncate -s 1G holes
tar -cf noise.tar noise
tar -cSf holes.tar holes
refused "quorumfs disk add" --to noise noise.tar
q restore --to holes holes.tar

say "a volume must hold the largest state of a chain, but not the sum of its archives"
mkdir "$M/chain"
cp block "$M/chain/a"
q snapshot create 1
cp block "$M/chain/a"
q snapshot create 2
cp block "$M/chain/b"
q snapshot create 3
q backup --path chain --snapshot 1 1.tar
for n in 2 3; do q backup --path chain --snapshot $n --since $((n - 1)) $n.tar; done
q volume create /volume --size 1500K
refused "need 2.0M.*quorumfs volume set" --to volume/new/dir {1,2,3}.tar
q volume set /volume --size 2500K
q restore --to volume/new/dir {1,2,3}.tar
diff -r "$M/chain" "$M/volume/new/dir"

say "a restore that needs slightly more than df shows gets a warning"
truncate -s $(($(df -B1 --output=avail "$M" | tail -1) + 2000000)) noise
tar -cf noise.tar noise
expect 0 "may not fit" q restore --to noise noise.tar
cmp noise "$M/noise/noise"
