#!/usr/bin/env bash
# limit: 600
# tier: long
# Damaged data on the disks of the standby and of the source.
# shellcheck source=tests/real/lib/sites.sh
. "$TOP/tests/real/lib/sites.sh"
make_cluster node
connect_sites 1
make_standby
q snapshot schedule -C "$C" --off >/dev/null

# marked NAME writes a file whose middle can be found on a disk.
marked() { { head -c 300K /dev/urandom && yes "middle of $1" | head -3 && head -c 300K /dev/urandom; } >file && cp file "$M/$1"; }
# damage MACHINE NAME changes a byte of that file. It is read from the disk once newer data has filled the node's cache.
damage() {
    local segment offset
    IFS=: read -r segment offset _ < <(grep -sHabo "middle of $2" "$1"/n1/seg-*)
    printf X | dd of="$segment" bs=1 seek="$offset" conv=notrunc,fsync status=none
}
fill_cache() { dd if="$(filler)" of="$M/filler" bs=1M count=80 conv=fsync status=none; }

say "the standby fetches what it cannot read, also for its history"
marked first
fill_cache
copy_now
older=$(readlink "$V/mnt/latest")
copy_now
damage "$V" first
q down --dir "$C"
expect '[!0]' "Delete no snapshots" vault scrub --list-damaged
refute grep "snapshot delete" <<<"$said"
until_ok 60 shows "data-lost .*Delete no snapshots" vault status
before=$(wan_bytes)
q up --dir "$C"
until_ok 120 vault status --check
cmp "$M/first" "$V/mnt/$older/first"
(($(wan_bytes) - before < 1000000)) || die "the repair has fetched more than the damaged file"
cmp "$M/first" "$V/mnt/latest/first"

say "the source's remedy names the standby, whose good copy survives a repair"
q down --dir "$C"
damage "$C" first
q up --dir "$C"
expect '[!0]' "standby vault may have good copies" q scrub -C "$C" --list-damaged
advises data-lost "standby vault"
expect 1 "last good copy" vault standby verify
expect 7 "keeps what it has" vault standby verify --repair
cp "$V/mnt/latest/first" "$M/first"
cmp file "$M/first"

say "a file that the source cannot read is withheld until it is deleted"
for name in second third; do echo good >"$M/$name"; done
copy_now
echo other >"$M/other"
marked second
marked third
fill_cache
rm "$M/filler"
damage "$C" second
damage "$C" third
expect 1 "delete /second there" copy_now
advises standby-stopped "Remove the cause"
grep -qx good "$V/mnt/latest/third"
grep -qx other "$V/mnt/latest/other"
expect 1 "lacks the files" q standby sync -C "$C"
rm "$M/second"
expect 1 "delete /third there, or run .quorumfs standby set --skip-damaged" copy_now

say "or it is skipped, with a warning until it is replaced"
last_good=$(readlink "$V/mnt/latest")
vault standby set --skip-damaged
vault standby sync
expect 0 "$last_good\", *\"kind\": *\"manual" vault snapshot list --json
advises standby-incomplete "verify --repair"
expect 1 "differs: /third" vault standby verify
marked third
q snapshot create -C "$C"
vault standby verify --repair
cmp "$M/third" "$V/mnt/latest/third"
until_ok 60 sh -c "! '$QFS' status -C '$C' | grep -E 'standby-(stopped|incomplete)'"

say "a standby whose disk is replaced fetches all that was on it"
filesystem store 1G
vault disk add store
fill_cache
copy_now
until_ok 120 sh -c 'ls store/pay-*'
vault down
umount store
filesystem store 1G
vault up
until_ok 60 shows data-lost vault status
vault disk replace store --force
until_ok 120 cmp "$M/filler" "$V/mnt/latest/filler"
