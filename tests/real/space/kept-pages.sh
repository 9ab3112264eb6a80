#!/usr/bin/env bash
# limit: 400
# writeback: yes
# A mount keeps the pages of a mapping that a quota refuses, reports them, and writes them once the quota is raised.
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/remedy.sh"
. "$TOP/tests/real/lib/quotas.sh"
up --nodes 1
second_mount
export ANN M OTHER=$WORK/m2 CLUSTER=$C LOG=$D/log/mnt.log PIDFILE=$D/mnt.pid NODE_PID
NODE_PID=$(<"$D/n1/lock")
quota set $ANN --size 4K
cd "$TOP/tests/real/space"
python3 -m unittest -v kept_pages
cd "$WORK"

# store FILE stores 64 KiB through a mapping, and exits without a call that could report an error.
store() { python3 -c 'import kept_pages, sys; kept_pages.store_and_exit(sys.argv[1])' "$1"; }
has_arrived() { [ "$(tr -cd k <"$1" | wc -c)" = 65536 ]; }
PYTHONPATH+=:$TOP/tests/real/space

say "status names the mount and the file"
store "$M/array"
advises pages-kept "raise the quota"
expect 0 "$M keeps 64.* /array" q status -C "$C"
q status -C "$C" --json | jq -e '.findings[] | select(.code == "pages-kept")' | grep /array
expect 0 '"kept_bytes": 65536' q stats --json "$M"
quota set $ANN --size 1M
until_ok 10 has_arrived "$OTHER/array"
resolved pages-kept

say "after umount, the process stays until deleting a file has made space"
q volume create "$M/v" --size 1M
head -c 1M /dev/zero >"$M/v/filler"
sync "$M/v/filler"
store "$M/v/saved"
store "$M/v/deleted"
process=$(<"$PIDFILE")
umount "$M"
expect 1 "process $process keeps refused data" down
expect 0 "keeps 128.* /v/saved" q status -C "$C"
up --nodes 1
expect 1 "quota exceeded" cat "$M/v/saved"
rm "$M/v/deleted"
until_ok 10 grep 'no pages of /v/deleted' "$LOG"
rm "$M/v/filler"
until_ok 30 test ! -e "/proc/$process/fd/0"
has_arrived "$M/v/saved"

say "a process that is told to stop names what it has lost"
quota set $ANN --size 4K
store "$OTHER/doomed"
process=$(<m2.pid)
umount "$OTHER"
until_ok 10 grep "run: kill $process" m2.log
kill "$process"
until_ok 30 test ! -e "/proc/$process/fd/0"
grep 'lost 65536 bytes .* /doomed .*stopping' m2.log
expect 1 "lost changes" down
