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
    IFS=: read -r segment offset _ < <(grep -Habo "middle of $2" "$1"/n1/seg-*)
    printf X | dd of="$segment" bs=1 seek="$offset" conv=notrunc,fsync status=none
}
fill_cache() { dd if=/dev/zero of="$M/filler" bs=1M count=80 conv=fsync status=none; }

say "a repair replaces what the standby cannot read"
marked first
fill_cache
copy_now
damage "$V" first
expect 1 "differs: /first" vault standby verify
before=$(wan_bytes)
vault standby verify --repair
(($(wan_bytes) - before < 1000000)) || die "the repair has fetched more than the damaged file"
cmp "$M/first" "$V/mnt/latest/first"

say "a file that the source cannot read stops the transfer until it is deleted"
marked second
marked third
fill_cache
rm "$M/filler"
damage "$C" second
damage "$C" third
expect 1 "delete /second there" copy_now
advises standby-stopped "Remove the cause"
refute test -e "$V/mnt/latest/second"
rm "$M/second"
expect 1 "delete /third there, or run .quorumfs standby set --skip-damaged" copy_now

say "or it is skipped, with a warning until it is replaced"
vault standby set --skip-damaged
vault standby sync
advises standby-incomplete "verify --repair"
expect 1 "differs: /third" vault standby verify
marked third
q snapshot create -C "$C"
vault standby verify --repair
cmp "$M/third" "$V/mnt/latest/third"
until_ok 60 sh -c "! '$QFS' status -C '$C' | grep -E 'standby-(stopped|incomplete)'"
