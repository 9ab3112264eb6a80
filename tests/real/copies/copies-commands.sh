#!/usr/bin/env bash
# limit: 400
# `copies`, witnesses, and the removal of members, on a cluster made by `init`.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
# figure EXPRESSION evaluates it with `c`, the object of `copies --json`, and `m`, its members by id.
figure() {
    q copies -C $via --json |
        python3 -c 'import json, sys; c = json.load(sys.stdin); m = {m["id"]: m for m in c["members"]}; print(eval(sys.argv[1]))' "$1"
}
holds() { [ "$(figure "$1")" = True ]; }
# Data that is about to be placed already counts as one copy, although every member still holds it.
has_single_copies() {
    holds "sum(x['held_bytes'] for x in m.values()) == c['bytes_by_copies'][1] > 0 and not c['moving_bytes']"
}
via="m1"
make_cluster node node node
head -c 3M /dev/urandom >data
cp data m1/mnt/big

say "init sets auto, and mistakes change nothing"
expect 0 "^copies: auto \(now 3\)" q copies -C m1
for bad in 0 10 two 2.5 ""; do expect 2 "from 1 to 9, auto or all" q copies -C m1 "$bad"; done
expect 2 "--repair-after needs" q copies -C m1 --repair-after 0
expect 1 "4 copies need as many storage members, but the cluster has 3" q copies -C m1 4
expect 1 "4 copies need as many storage members" q copies -C m1 --min 4
expect 1 "minimum must not exceed" q copies -C m1 2 --min 3
expect 0 "^copies: auto" q copies -C m1 --identity m1/tls/mount.pem
expect 1 "needs the role admin" q copies -C m1 2 --identity m1/tls/mount.pem
holds "(c['setting'], c['min'], c['repair_after_seconds']) == ('auto', 1, 1800)"

say "a repeated init keeps the operator's setting, even from before the stage that sets it"
expect 0 "survive the loss of 1 member; losing 2" q copies -C m1 2 --repair-after 2h
grep -q "copied again after 2h" <<<"$said"
sed -i 's/^stage done/stage enrolled/' m1/machine
as_host host1 init --dir m1 >/dev/null
holds "c['setting'] == '2'"

say "a removal that would stop writes is refused"
q copies -C m1 3 --min 3 >/dev/null
expect 1 "writes would fail, because they need 3 copies" q leave --dir m3
cmp data m3/mnt/big
q copies -C m1 --min 1 >/dev/null

say "a witness has its own role, and is not a storage member"
expect 2 "there is no option" q init --dir m4 --witness
expect 0 "as a witness" as_host host4 join "$(q token create -C m1)" --dir m4 --address "$(addr 4)" --witness
until_ok 30 holds "m[4]['witness']"
seats_are m1 "1:voter 2:voter 3:voter 4:witness"
expect 0 "^4 +follower +witness +host4 " q status -C m1
expect 1 "the cluster has 3, because a witness keeps no copy" q copies -C m1 4
expect 1 "already set up without --witness" q join --dir m2 --witness
expect 2 "does not apply to a witness" q join --dir m4 --store disk

say "a dead member with last copies stays, and the files are listed"
expect 0 "will survive no failure" q copies -C m1 1
until_ok 60 has_single_copies
# The other members would restore the file from their logs. The witness gets no data of a new version, and later writes
# push it out of the other logs.
dd if=data of=m1/mnt/big bs=1M conv=fsync status=none
dd if=/dev/zero of=m1/mnt/filler bs=1M count=200 conv=fsync status=none
rm m1/mnt/filler
until_ok 60 has_single_copies
via="m4"
largest() { figure "max(m, key=lambda i: m[i]['last_copy_bytes'])"; }
holder=$(largest)
halt "m$holder"
until_ok 30 holds "not m[$holder]['reachable']"
expect 1 "does not answer, and stays a member" q member remove -C m4 "$holder"
grep -q big <<<"$said" || die "the file is not listed: $said"
expect 0 "does not answer, and has the only copy" q token create -C m4 --replace "$holder"
expect 1 "of file data has no reachable copy" q status -C m4 --check
holds "m[$holder]['state'] == 'in'"
q up --dir "m$holder" >/dev/null
until_ok 60 q status -C m4 --check

say "a move outlasts its command, and can be cancelled or completed"
expect 3 "is still draining" q member remove -C m4 "$holder" --timeout 1ms
expect 0 "node $holder \(.+\) is draining" q status -C m4
expect 0 "stays a member" q member remove -C m4 "$holder" --cancel
expect 0 "is not being removed" q member remove -C m4 "$holder" --cancel
until_ok 60 has_single_copies
holder=$(largest)

say "an interrupted leave keeps the mount"
# A full pipe holds the command at its first line of progress.
mkfifo progress
exec 7<>progress
refute dd if=/dev/zero of=progress oflag=nonblock bs=4k status=none
"$QFS" leave --dir "m$holder" 2>&7 &
leaving=$!
until_ok 30 holds "m[$holder]['state'] == 'draining'"
kill $leaving
exits_with 143 $leaving
exec 7<&-
cmp data "m$holder/mnt/big"
expect 0 "node $holder: removed" q leave --dir "m$holder"
cmp data m4/mnt/big

say "--force gives up the last copies, and the last storage member stays"
until_ok 60 has_single_copies
holder=$(largest)
halt "m$holder"
until_ok 30 holds "not m[$holder]['reachable']"
expect 0 "anyway, which loses that data" q member remove -C m4 "$holder" --force
grep -q big <<<"$said" || die "the file is not listed: $said"
grep -Eq "^node $holder \(.+\) has the only copy" <<<"$said" || die "the host is not named: $said"
names_loser() { ! q kv get big -C m4 &>/dev/null && q status -C m4 | grep -Eq '^node [0-9]+ \(.+\): lost, at least in part'; }
until_ok 60 names_loser
expect 1 "is the last storage member" q member remove -C m4 "$(figure 'min(m)')"
