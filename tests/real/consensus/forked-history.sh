#!/usr/bin/env bash
# A witness that is reverted to an older image elects the storage machine that was behind. The other one returns with
# acknowledged writes that they lack. It says so, and the advised recovery brings those writes back.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# shellcheck source=tests/real/lib/remedy.sh
. "$TOP/tests/real/lib/remedy.sh"
make_cluster --by-hand --no-mount node node witness
start() { run_node "$1" --cluster "$C" "${@:2}"; }
term_of() { sed -n 's/.* of term \([0-9]*\).*/\1/p' "$D/log/n$1" | tail -1; }
reports_fork() { { q status --check -C "$C" 2>&1 || true; } | grep -q "node 1 has acknowledged writes"; }

end 3
cp -a "$D/n3" "$WORK/image"
start 3 --witness
healthy "$C"
until_ok 30 q transfer 1 -C "$C"
end 2
for i in $(seq 20); do q kv -C "$C" put "key$i" acknowledged; done
old_term=$(term_of 1)
end 1
end 3

say "the others continue without those writes"
rm -r "$D/n3"
mv "$WORK/image" "$D/n3"
start 2
start 3 --witness
q kv -C "$C" put other value
until_ok 30 q transfer 2 -C "$C"
# Node 1 must not return with the highest term, or it would be elected.
until (($(term_of 2) > old_term)); do
    end 2
    start 2
    until_ok 30 q transfer 2 -C "$C"
done
expect "[14]" key1 q kv -C "$C" get key1

say "node 1 reports the fork"
start 1
until_ok 30 reports_fork
advises node-forked "To keep its writes, use .quorumfs recover"
logged n1 'lacks entries that are committed here.*"A forked history"'

say "a recovery from its directory has the writes"
for n in 1 2 3; do end $n; done
q recover --from-survivor "$D/n1" --address "$(addr 1)" --yes
run_node 1
[ "$(q kv -C "$(addr 1)" get key20)" = acknowledged ]
resolved node-forked
