#!/usr/bin/env bash
# limit: 600
# A standby has exact copies, survives restarts, reports its lag, and has no power over its source.
# shellcheck source=tests/real/lib/sites.sh
. "$TOP/tests/real/lib/sites.sh"
make_cluster node
connect_sites 1
q volume create -C "$C" /team --size 50M
q volume create -C "$C" /scratch --no-snapshots
(
    cd "$M"
    mkdir -p team/dir
    head -c 3M /dev/urandom >team/data
    fallocate --punch-hole --offset 1M --length 64K team/data
    truncate --size 8M team/data
    fallocate --length 1M reserved
    ln team/data team/dir/$'second\nname'
    ln -s team/data link
    mkfifo fifo
    chown 12:34 team/data
    setfacl -m u:56:r team/data
    setfacl -dm g:78:rx team/dir
    setfattr -n user.note -v kept team/data
    echo fixed >immutable
    chattr +i immutable
)

say "mistakes are refused"
expect 2 "need --standby" vault init --rate 1M
expect 2 "not a quorumfs token" vault init --standby nonsense
expect 1 "token create --standby" vault init --standby "$(q token create -C "$C")"
expect 1 "token create --standby" vault init --standby "$(q token create -C "$C" --role read-only)" --via $GATEWAY --address "$(addr 7)"
token=$(q token create -C "$C" --standby)
expect 1 "already belongs to a cluster" q init --dir "$C" --standby "$token"
expect 1 "on the other cluster" q standby follow -C "$C" "$token"
expect 1 "has no standby" q standby sync -C "$C"
expect 2 "stdin holds no token" vault init --standby </dev/null

say "a token that is given as an argument leaves the process list"
"$QFS" standby follow -C "unix:$WORK/absent" "$token" 2>/dev/null &
until_ok 10 grep -qazxE 'x{20,}' "/proc/$!/cmdline"
refute grep -qaF "$token" "/proc/$!/cmdline"
kill $!

say "the first copy is exact, and the command can be repeated"
for dash in '' -; do vault init --standby $dash --via $GATEWAY --address "$(addr 7)" <<<"$token"; done
expect 0 "running at" vault init --zone attic
refute grep -E "qfs1|quorumfs join" <<<"$said"
copy_now
same_trees "$M" "$V/mnt/latest"
expect 0 "50(\.0)?M.*/team|/team.*50(\.0)?M" vault volume list
expect 0 "equals its origin" vault standby verify
expect 0 "standby vault: [0-9]+ s behind" q status -C "$C"
expect 0 "/scratch.*no snapshots" vault status

say "a program inside a copy keeps its tree"
exec {inside}<"$V/mnt/latest/team"
rm "$M/team/data"
copy_now
test -f "/proc/self/fd/$inside/data"
exec {inside}<&-
refute test -e "$V/mnt/latest/team/data"

say "neither side can change the other"
expect 1 "Read-only" touch "$V/mnt/new"
expect 1 "Read-only" touch "$V/mnt/latest/new"
expect 1 "is a standby" vault kv get immutable
expect 1 "standby" vault snapshot delete "$(readlink "$V/mnt/latest")"
identity=$V/tls/standby/tls/mount.pem
expect 1 "[Rr]ead-only" q kv -C "$(addr 1)" --identity "$identity" put key value
expect 1 "role admin" q standby demote -C "$(addr 1)" --identity "$identity"

say "the service returns after a crash and after a restart"
kill -9 "$(service_pid)"
copy_now
vault down
echo later >"$M/later"
vault up
copy_now
same_trees "$M" "$V/mnt/latest"

say "both sides report a standby that is too far behind"
q snapshot schedule -C "$C" --off >/dev/null
vault standby set --max-lag 1s
until_ok 60 shows "degraded" q status --check -C "$C"
until_ok 60 shows "standby vault is .* behind" vault status --check
vault standby set --max-lag 1h
healthy

say "the service renews its certificate, and replaces a lost base"
serial() { q cert show "$identity"; }
first=$(serial)
q snapshot create -C "$C" base
vault standby sync
vault down
q snapshot delete -C "$C" base
q down --dir "$C"
cc -shared -fPIC -DSHIFT_TIME -DSECONDS=$((600 * 86400)) -o later.so "$TOP/tests/real/lib/shifted_clock.c"
export LD_PRELOAD=$WORK/later.so
q up --dir "$C"
vault up
echo changed >"$M/later"
q snapshot create -C "$C"
expect 0 "all files were compared" vault standby verify --repair
same_trees "$M" "$V/mnt/latest"
[ "$(serial)" != "$first" ] || die "the certificate was not renewed"

say "a removed standby is cut off, and keeps its copies"
expect 1 "no standby called 'nobody'" q standby remove -C "$C" nobody
vault standby set --max-lag 1s
advises standby-behind "standby remove"
QUORUMFS_CLUSTER=$C follow "standby remove" # The remedy says "on the source".
resolved standby-behind
until_ok 120 shows "revoked" vault status
refute shows "standby vault" q status -C "$C"
grep -q changed "$V/mnt/latest/later"
vault standby follow "$(q token create -C "$C" --standby)" --via $GATEWAY
copy_now
