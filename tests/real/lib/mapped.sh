# shellcheck shell=bash
# mapped.sh - files that are written through a mapping. Source it after lib.sh.

# store_mapped FILE creates a file of 64 KiB, and makes no call that could report an error of its pages.
store_mapped() {
    truncate -s 64K "$1"
    sync "$1"
    python3 -Sc 'import mmap, os, sys
mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)[:] = b"k" * 65536' "$1"
}
# hold_mapped FILE does the same in the background, and keeps the pages dirty until release_mapped.
hold_mapped() {
    truncate -s 64K "$1"
    sync "$1"
    coproc mapper {
        exec python3 -Sc 'import mmap, os, sys
pages = mmap.mmap(os.open(sys.argv[1], os.O_RDWR), 0)
pages[:] = b"k" * 65536
print(flush=True)
input()' "$1"
    }
    mapper_pid=$!
    read -r -u "${mapper[0]}"
}
release_mapped() {
    echo >&"${mapper[1]}"
    wait "$mapper_pid"
}
has_stores() { [ "$(tr -cd k <"$1" | wc -c)" = 65536 ]; }
