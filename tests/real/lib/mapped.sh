# shellcheck shell=bash
# mapped.sh - files that are written through a mapping. Source it after lib.sh.

# store_mapped FILE creates a file of 64 KiB, and makes no call that could report an error of its pages.
store_mapped() {
    truncate -s 64K "$1"
    sync "$1"
    python3 -Sc 'import mmap, os, sys
mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)[:] = b"k" * 65536' "$1"
}
has_stores() { [ "$(tr -cd k <"$1" | wc -c)" = 65536 ]; }
