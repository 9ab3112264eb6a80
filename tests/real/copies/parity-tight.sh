#!/usr/bin/env bash
# limit: 900
# A removal and `parity off` finish even if their previews have only just accepted them.
# shellcheck source=tests/real/lib/parity.sh
. "$TOP/tests/real/lib/parity.sh"
machine=node,size=48M
make_cluster --by-hand $machine $machine $machine $machine $machine
q copies -C "$C" 3
parity on --after 0s
put_files files 40
for batch in 1 2 3 4 5; do
    coded 3 3
    put_files spare$batch 10
done
coded 3 3

# make_room_for COMMAND... deletes spare files until its preview succeeds.
make_room_for() {
    local file
    expect 1 "delete files" q "$@" -C "$C" --dry-run
    for file in "$M"/spare*/*; do
        rm "$file"
        if timeout 1 "$QFS" "$@" -C "$C" --dry-run >/dev/null 2>&1; then return; fi
    done
}

make_room_for member remove 5
q member remove -C "$C" 5
end 5
coded 2 3

make_room_for parity off
parity off
await "parity['coded_bytes'] == short_bytes == 0"
put_files new 1
end 1
intact files
