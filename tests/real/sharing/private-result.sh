#!/usr/bin/env bash
# limit: 400
# On three machines made by init, an ordinary user counts words while the leader is killed. A second user is refused on
# every machine as soon as the result is made private.
# shellcheck disable=SC2016 # The scripts for `on` are expanded on the machines.
# shellcheck source=tests/real/lib/debian-hosts.sh
. "$TOP/tests/real/lib/debian-hosts.sh"
power_on_with_package
OWNER=4321 READER=4322 JOB=/mnt/quorumfs/job
# as USER N SCRIPT
as() { SCRIPT=$3 on "$2" "cd $JOB; setpriv --reuid $1 --regid $1 --clear-groups env -i PATH=/usr/bin bash -ec \"\$SCRIPT\""; }
leader_seen_by() { on "$1" "quorumfs status --json" | sed -n 's/^  "leader": \([1-3]\),/\1/p' | grep .; }

on 1 "quorumfs init"
for n in 2 3; do on $n "quorumfs join $(on 1 "quorumfs token create")"; done
until_ok 60 on 1 "quorumfs status --check"
"$TOP/tests/real/lib/corpus.py" text
on 1 "install -d -o $OWNER $JOB; install -Dm 644 -t $JOB/books '$WORK'/text/*.txt"

say "the leader dies after the job has started, and before the workers of the three machines have done it"
as $OWNER 1 "quorumfs mr coordinator --app wc --input books --output counts --reducers 1 --listen 10.77.0.1:7200" &
job=$!
until_ok 60 as $OWNER 2 "quorumfs mr status counts"
dead=$(leader_seen_by 1)
on "$dead" 'kill -9 "$(cat /var/lib/quorumfs/lock)"'
as $OWNER 2 "test ! -e counts"
for n in 1 2 3; do as $OWNER $n "quorumfs mr worker counts" 2>"$D/log/worker$n" & done
wait $job
[ "$(leader_seen_by $((dead % 3 + 1)))" != "$dead" ] || die "node $dead still leads"
for n in 1 2 3; do as $READER $n "cat counts/part-*" | sort | cmp - text/wc; done
[ -z "${BOOKS:-}" ] || expect 0 $'^the\t154024$' as $READER 2 "grep -w ^the counts/part-*"

say "the second user keeps the result in each kernel's cache until it is made private"
/usr/bin/python3 -B "$TOP/tests/real/sharing/private_result.py" $OWNER $READER \
    "/proc/$(cat host1.pid)/root$JOB" "/proc/$(cat host2.pid)/root$JOB" "/proc/$(cat host3.pid)/root$JOB"
for n in 1 2 3; do expect 1 "Permission denied" as $READER $n "cat counts/part-00000"; done
