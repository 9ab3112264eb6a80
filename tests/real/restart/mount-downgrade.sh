#!/usr/bin/env bash
# limit: 300
# release: 0.4.0
# Release 0.4.0 cannot reply to READDIRPLUS, so it must refuse to take over a mount. A new mount with it works.
. "$TOP/tests/real/lib/lib.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.4.0)
up --nodes 1
touch "$M/file"
mkdir second
ln -s "$QFS" quorumfs
"$WORK/quorumfs" mount "$D" second
ln -sf "$OLD" quorumfs
expect 1 'cannot read the state' q mount --upgrade second
expect 0 '^file$' ls second
umount second
"$WORK/quorumfs" mount "$D" second
expect 0 '^file$' ls second
umount second
