#!/usr/bin/env bash
# limit: 600
# The drill of docs/STANDBY.md: three machines are destroyed during a transfer, the standby is promoted, and a job counts
# the words of the files. With BOOKS, it counts those of that directory. The standby reaches only a follower.
# shellcheck source=tests/real/lib/sites.sh
. "$TOP/tests/real/lib/sites.sh"
make_cluster node node node
connect_sites "$(follower)"
mkdir "$M/books"
if [ -n "${BOOKS:-}" ]; then
    cp "$BOOKS"/*.txt "$M/books"
    expected=154024
else
    seq -f "the %.0f of the book" 50000 >"$M/books/book.txt"
    expected=100000
fi
make_standby
q snapshot schedule -C "$C" --off >/dev/null

# drill NUMBER prints the commands of that step in the manual.
drill() { sed -n '/^## A drill/,/^## L/p' "$TOP/docs/STANDBY.md" | awk -v step="$1" '/^```/ { block++; next } block == 2 * step - 1'; }
mkdir bin
ln -s "$QFS" bin/quorumfs
PATH=$WORK/bin:$PATH
at_source() { drill "$1" | sed "s|/mnt/quorumfs|$M|g" | QUORUMFS_CLUSTER=$C bash -ex; }
at_standby() { drill "$1" | sed "s|/mnt/quorumfs|$V/mnt|g" | QUORUMFS_CLUSTER=$V afar bash -ex; }

at_source 1
old_service=$(until_ok 60 service_pid && service_pid)
at_standby 2
until_ok 60 test ! -e "/proc/$old_service"
full_listing "$M" >before
at_source 3
until_ok 120 shows "standby vault: .* [0-9]{2}(\.[0-9])?M left" vault status

say "all three machines are destroyed"
for n in 1 2 3; do kill -9 "$(cat "m$n/n$n/lock")"; done
for n in 1 2 3; do halt "m$n"; done
rm -rf m1 m2 m3
diff before <(full_listing "$V/mnt/latest")
expect 1 "add --force if it is lost" vault standby promote
expect 0 "txt: OK" at_standby 4
(cd "$V/mnt" && afar "$QFS" mr run --app wc --input books --output counts)
expect 0 "the.$expected\$" grep -hw ^the "$V"/mnt/counts/part-*
refute test -e "$V/mnt/large"

say "the promoted machine grows"
as_vault join "$(vault token create)" --dir second --address "$(addr 8)"
same_trees "$V/mnt/books" second/mnt/books
until_ok 90 vault status --check
