#!/usr/bin/env bash
# tier: gate
# writeback: gate
# Programs that skip holes see what a mapping on the same mount has stored, although nothing has synced it.
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1
export M
cd "$TOP/tests/real/space"
python3 -m unittest -v mapped_copies
down
