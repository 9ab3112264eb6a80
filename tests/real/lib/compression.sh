# shellcheck shell=bash
# compression.sh - data for the cases about compression. Source it after lib.sh or another library.

# log_lines SIZE prints distinct lines, which lz4 stores in less than a fifth of their length.
log_lines() { seq -f 'host%.0f sshd: session opened for user root by (uid=0)' "$RANDOM" 99999999 | head -c "$1"; }
# Prints about 3 MiB, of which some blocks shrink and some do not.
mixed_data() { log_lines 1500001 && head -c 70000 /dev/urandom && head -c 50000 /dev/zero && log_lines 1500003; }
# scatter FILE changes ranges that start and end within blocks.
scatter() {
    printf '%5000s' changed | dd of="$1" bs=5000 seek=21 iflag=fullblock conv=notrunc status=none
    fallocate --punch-hole --offset 300001 --length 40000 "$1"
    truncate --size -777 "$1"
    sync "$1"
}
# compression_field CLUSTER NAME
compression_field() { q compression -C "$1" --json | sed -n "s/^  \"$2\": \(.*\),/\1/p"; }
# live_bytes CLUSTER prints the file data in the first member's log.
live_bytes() { C=$1 field 1 log_live_bytes; }
# stores_below CLUSTER BYTES
stores_below() { (($(live_bytes "$1") < $2)); }
