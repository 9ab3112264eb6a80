#!/usr/bin/env bash
# tier: gate
# needs: fuse
# An update from each night's snapshot deletes the results of deleted files, but not those of another folder.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
# night SNAPSHOT FOLDER RESULTS
night() {
    "$QFS" snapshot create -C "$D" "$1"
    "$QFS" mr each --local --update --delete --input ".snapshots/$1/$2" --output gallery -- cp '{}' '{out}'
    [ "$(cd gallery && echo ?)" = "$3" ] || die "after $1, the gallery has $(ls gallery) instead of $3"
}
up
cd "$M"
mkdir photos scans
touch photos/{a,b,c,d} scans/x
night first photos 'a b c d'
night other scans 'a b c d x'
rm photos/{a,b,c}
night second photos 'd x'
mv photos/d photos/e
"$QFS" snapshot delete -C "$D" second
night third photos 'e x'
"$QFS" mr each --local --update --delete --input .snapshots/first/photos --output gallery -- cp '{}' '{out}'
[ -e gallery/e ] || die "an older snapshot has cost the result of a newer file"
cd "$WORK"
down
