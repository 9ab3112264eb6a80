#!/usr/bin/env bash
# A write-back mount renames its own trees without a commit, until a volume appears in them.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
MOUNT_OPTIONS=writeback
up
mkdir "$M/work" "$WORK/held"
forwarded() { q stats --json "$M" | jq .synchronous_changes; }

mkdir -p "$M"/work/{package{1..20},own,other}/lib/deep
sync -f "$M"
before=$(forwarded)
for n in {1..20}; do mv "$M/work/package$n" "$M/work/retired$n"; done
(($(forwarded) - before < 5)) || die "$(($(forwarded) - before)) of 20 renames have waited for a commit"

say "a new directory and an empty one become held volumes"
for volume in own/lib/deep/new other/lib/deep; do
    q volume create -C "$D" "/work/$volume" --exclusive
    q mount -o exclusive "$D:/work/$volume" "$WORK/held"
    for _ in 1 2 3; do
        ls -R "$M/work/${volume%%/*}" >/dev/null
        touch "$M/work/file" "$M/work/${volume%%/*}/file"
        expect 1 "busy" mv "$M/work/${volume%%/*}" "$M/work/moved"
    done
    umount "$WORK/held"
done
sync -f "$M"
