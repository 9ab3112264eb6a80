#!/usr/bin/env bash
# limit: 900
# The tutorial's installation and the README's quickstart work as typed, in a copy of the source tree. The case
# three-commands runs the README's recipe for three machines.
. "$TOP/tests/real/lib/lib.sh"
sed -n '/^## /q; s/^    //p' "$TOP/docs/TUTORIAL.md" > examples.sh
mkdir source bin
tar c -C "$TOP" --anchored --exclude='./build*' --exclude=./.git --exclude=./quickstart.d . | tar x -C source
# This sudo redirects the installation into the case's directory.
cat > bin/sudo <<'S'
#!/bin/sh
DESTDIR=$WORK/root exec "$@"
S
chmod +x bin/sudo
D=$WORK/qfs
installed=$WORK/root/usr/local/bin
# With the flags of scripts/test, the objects come from the compiler cache.
CFLAGS=$(sized -g1 "")
export CFLAGS
env -C source HOME="$WORK" PATH="$WORK/bin:$installed:$PATH" bash -euo pipefail ../examples.sh > output ||
    die "an example failed: $(cat output)"

say "the installed program runs a cluster"
"$installed/quorumfs" up --dir "$D"
"$installed/quorumfs" kv put -C "$D" hamlet 'to be or not to be'
expect 0 '^to be or not to be' cat "$D/mnt/hamlet"
"$installed/quorumfs" down --dir "$D"
expect 32 'not a mountpoint' mountpoint "$D/mnt"

say "the installed program has the simulator and no failpoint"
"$installed/quorumfs" sim --seed 1
refute grep -q QFS_MR_STOP "$installed/quorumfs"

say "scripts/quickstart ends without a warning, and with all copies"
expect 0 '^  3 copies:' source/scripts/quickstart --dir "$D"
refute grep -E '^warning:|^  (1 copy|2 copies):' <<<"$said"
down

say "scripts/quickstart --writeback counts words on a write-back mount"
source/scripts/quickstart --writeback --dir "$D" --input "$TOP/LICENSE"
grep -Fx "$(printf 'Apache\t%d' "$(grep -ow Apache "$TOP/LICENSE" | wc -l)")" "$D"/mnt/quickstart/out/part-*
q up --dir "$D" --writeback     # This fails if the existing mount is in the default mode.
down
