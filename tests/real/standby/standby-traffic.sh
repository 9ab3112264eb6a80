#!/usr/bin/env bash
# limit: 1200
# Only the change crosses the link, which may be slow. The long tier uses 256 MiB and 100,000 files.
# shellcheck source=tests/real/lib/sites.sh
. "$TOP/tests/real/lib/sites.sh"
make_cluster --writeback node
connect_sites 1
mkdir "$M/dir" "$M/many"
head -c "$(sized 32M 256M)" /dev/urandom | dd of="$M/large" bs=1M iflag=fullblock status=none
head -c "$(sized 1000K 64000K)" /dev/urandom | split --bytes "$(sized 1K 64K)" --suffix-length 3 - "$M/dir/"
for n in $(seq "$(sized 4 200)"); do mkdir "$M/many/$n" && touch "$M/many/$n"/{1..500}; done
make_standby
q snapshot schedule -C "$C" --off >/dev/null
copy_now

# costs LIMIT COMMAND... It waits on the source, so that only the service uses the link.
costs() {
    local before bytes
    "${@:2}"
    sync "$M"
    before=$(wan_bytes)
    q snapshot create -C "$C" >/dev/null
    q standby sync -C "$C" >/dev/null
    bytes=$(($(wan_bytes) - before))
    say "$bytes bytes for ${*:2}"
    ((bytes <= $(numfmt --from=iec "$1"))) || die "that is more than $1"
}
append() { head -c "$1" /dev/urandom >>"$M/large"; }
costs 16K true
costs 16K dd if=/dev/urandom of="$M/large" bs=2 count=1 seek=1234567 conv=notrunc status=none
costs 1.1M append 1M
costs 16K mv "$M/dir" "$M/renamed"
costs 100K chmod -R go-rwx "$M/renamed"
costs 32K cp "$M/large" "$M/copy"

say "a link of 1 Mbit/s"
tc qdisc add dev wan root tbf rate 1mbit burst 16kb latency 200ms || skip "this kernel cannot limit a link"
costs "$(sized 1M 10M)" append "$(sized 500K 8M)"
tc qdisc del dev wan root
for file in large copy renamed/aaa; do cmp "$M/$file" "$V/mnt/latest/$file"; done
vault standby verify
say "the service's peak memory: $(grep VmHWM "/proc/$(service_pid)/status")"
