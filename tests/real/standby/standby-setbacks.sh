#!/usr/bin/env bash
# limit: 600
# A standby keeps the changes that its source has lost.
# shellcheck source=tests/real/lib/sites.sh
. "$TOP/tests/real/lib/sites.sh"
make_cluster node
connect_sites 1
make_standby
q snapshot schedule -C "$C" --off >/dev/null
copy_now
first=$(readlink "$V/mnt/latest")

say "the deletion of the newest snapshot does not take the standby back"
echo recent >"$M/recent"
q snapshot create -C "$C" temporary
vault standby sync
q snapshot delete -C "$C" temporary
vault standby sync
grep -qx recent "$V/mnt/latest/recent"
copy_now
refute shows diverged vault snapshot list

say "commands read the latest copy, and explain why they cannot write"
expect 0 "A recent" vault snapshot diff "$first" latest
vault backup --snapshot latest latest.tar
tar -xOf latest.tar recent | grep -qx recent
expect 1 "is a standby" vault restore --to restored latest.tar
expect 1 "is a standby" vault kv put key value
expect 1 "is a standby" vault volume create /volume

say "the source is recovered from an older state during a transfer"
q down --dir "$C"
cp -a "$C/n1" older
q up --dir "$C"
echo precious >"$M/precious"
copy_now
vault standby set --rate 16K
rm "$M/precious"
head -c 8M /dev/urandom >"$M/large"
q snapshot create -C "$C"
until_ok 60 shows " left" vault status
vault down
q down --dir "$C"
rm -r "$C/n1"
mv older "$C/n1"
q recover --from-survivor "$C/n1" --yes
q up --dir "$C"
for _ in 1 2 3; do q snapshot create -C "$C"; done # Their ids overtake the lost ones.
vault up
vault standby sync
same_trees "$M" "$V/mnt/latest"
[ "$(cat "$V"/mnt/diverged-*/precious)" = precious ] || die "not exactly one snapshot keeps the lost file"
refute test -e "$V"/mnt/diverged-*/large

say "a promotion does not expose the history to a full disk"
# Like the service, this still writes into the pairing while the promotion removes it.
while true >"$V/tls/standby/late$((RANDOM % 500))"; do :; done 2>/dev/null &
until_ok 60 test -e "$V/tls/standby/late0"
vault standby promote --force
refute test -e "$V/tls/standby"
expect 0 "when-full keep" vault snapshot schedule
