#!/usr/bin/env bash
# limit: 900
# Each site has its own setting for parity. A standby fetches the coded data that it has lost again, whichever column its
# leader has, and data that the source moves is not sent twice.
# shellcheck source=tests/real/lib/pairs.sh
. "$TOP/tests/real/lib/pairs.sh"
has_coded() {
    on "$1" parity --json | python3 -c 'import json, sys
sys.exit(abs(json.load(sys.stdin)["coded_bytes"] / 2**20 - int(sys.argv[1])) > 1)' "$2"
}
grow_and_code() {
    for n in 2 3; do site "$1$n" join "$(on "$1" token create)"; done
    C=$WORK/$1
    healthy
    on "$1" copies 2
    expect 0 "^parity: off$" on "$1" parity
    on "$1" parity on --after 0s --columns 2
}
site home init
on home snapshot schedule --off
grow_and_code home
python3 -c 'import os, sys
for page in range(4096):
    sys.stdout.buffer.write(os.urandom(4080) + b"\nmark of MiB %02d\n" % (page // 256))' >file
dd if=file of=home/mnt/file bs=1M conv=fsync status=none
until_ok 90 has_coded home 16
on home snapshot create whole
for mib in {8..15}; do for name in file home/mnt/file; do fallocate -p -o "${mib}M" -l 768K $name; done; done
on home snapshot create punched
site vault init --standby "$(token home)"
copy home vault
older=$(readlink vault/mnt/latest)
cmp file "vault/mnt/$older/file"

say "the source frees the holes below its snapshots"
on home snapshot delete whole
grow_and_code vault
until_ok 90 has_coded home 10
copy home vault
never_compared
until_ok 90 has_coded vault 10

say "the standby loses both data columns of a write"
# This displaces the file from the logs and caches.
dd if="$(filler)" of=home/mnt/filler bs=1M count=150 conv=fsync status=none
copy home vault
until_ok 90 has_coded vault $((10 + $(stat -c %s home/mnt/filler) / 2 ** 20))
{ grep -sHabo "mark of MiB 03" vault*/n?/{seg,pay}-* || true; } | while IFS=: read -r segment offset _; do
    printf X | dd of="$segment" bs=1 seek="$offset" conv=notrunc status=none
done
sync vault*/n?/{seg,pay}-* || true
for machine in home{2,3}; do on "$machine" down; done
expect 1 "damage remains" on vault scrub
for machine in home{2,3}; do on "$machine" up; done
until_ok 90 grep -qs "damaged bytes again" vault/log/*
until_ok 120 on vault scrub
healthy
on vault2 down
cmp file "vault/mnt/$older/file"
expect 0 "equals its origin" on vault standby verify
