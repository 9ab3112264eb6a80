#!/usr/bin/env bash
# With one copy on three hosts, each task runs where its input is, as the hosts' links show. That includes snapshots and
# small files. A host without data still works, and another filesystem has no local share.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
node_options=("${tuning[@]}")
for host in 1 2 3; do disk $host 400M; done # Larger disks would get all files in one band.
start_hosts
q copies 1 -C "$C" >/dev/null
mkdir m work
for host in 1 2 3; do mount_on $host; done

# where FILE prints the members that keep all of a file.
where() {
    python3 -c 'import os, struct, sys
reply = os.getxattr(sys.argv[1], f"system.quorumfs.locality.0.{2**40}")
print(*(member for member, share in struct.iter_unpack("<QB", reply[18:]) if share == 100))' "$1"
}
is_placed() { [ -n "$(where "$1")" ]; }
seq 1000000 1524287 >text
mkdir m1/large m1/small
for name in a b c; do
    head -c 1600K text | split -b 50K - "m1/small/$name"
    cp text "m1/large/$name"
    until_ok 30 is_placed "m1/large/$name"
done
[ "$(for file in m1/large/*; do where "$file"; done | sort | xargs)" = "1 2 3" ] || die "the files are not spread"
q snapshot create -C "$C" past >/dev/null
# Members drop only what has left their log.
dd if=/dev/urandom of=m1/later bs=1M count=4 iflag=fullblock status=none
until_ok 30 is_placed m1/later

# Every worker has its host's network, mount and name. A task ends when those of the same round have all started, so no
# worker runs out of its own tasks early on a busy machine.
cat >launch <<END
for host in \$HOSTS; do
    nsenter --net=/run/netns/host\$host unshare --mount --uts sh -c \
        'hostname host\$0; mount --bind $WORK/m\$0 $WORK/m; cd $WORK; exec "\$@"' \$host "\$@" &
done
wait
END
cat >round <<END
echo >>"$WORK/started-\$MR_JOB-\$(hostname)"
for host in \$HOSTS; do
    until [ "\$(cat "$WORK/started-\$MR_JOB-host\$host" 2>/dev/null | wc -l)" -ge "\$(wc -l <"$WORK/started-\$MR_JOB-\$(hostname)")" ]; do
        sleep 0.05
    done
done
END
traffic() { echo $(($(sent 1) + $(sent 2) + $(sent 3))); }
# The leader defragments a file up to ten seconds after its last write. The members may also be moving bands or measuring links.
is_quiet() {
    local before
    [ "$(field "$(leader)" defrag_pending)" = 0 ] || { sleep 1; return 1; }
    before=$(traffic)
    sleep 4
    (($(traffic) - before < 500000))
}
until_ok 60 is_quiet
[ "$(for file in m1/large/*; do where "$file"; done | sort | xargs)" = "1 2 3" ] || die "the files have moved"

# job VERB OPTION... runs it with empty caches, and sets `moved` and `summary`.
job() {
    local host before
    for host in 1 2 3; do q mount --upgrade "m$host" >/dev/null; done
    before=$(traffic)
    # shellcheck disable=SC2016 # The inner shell expands them.
    summary=$(on 1 unshare --mount sh -c 'mount --bind m1 m; exec "$@"' sh "$QFS" mr "$1" --launcher 'sh launch' \
        --listen 10.77.0.1:7200 --workdir "$WORK/work" --worker-timeout 60 --attempts 1 --output m/out --replace "${@:2}" | tail -n 1)
    moved=$(($(traffic) - before))
}
export HOSTS="1 2 3"
# shellcheck disable=SC2016 # awk expands it.
count=(--map 'sh round; wc -l' --reduce 'awk "{ n += \$1 } END { print n }"' --split-size 1M)

for input in large .snapshots/past/large; do
    say "the splits of $input are read locally"
    job run --input "m/$input" "${count[@]}"
    [ "$(cat m1/out/part-*)" = $((3 * 524288)) ] || die "wrong count: $(cat m1/out/part-*)"
    [[ $summary = *"; 100 % of the input was local"* ]] || die "$summary"
    ((moved < 12 * 1024 * 1024 / 10)) || die "the hosts sent $moved bytes"
done

say "a task does not fetch the rest of a file of 4M"
file=$(for file in m1/large/*; do [ "$(where "$file")" = 1 ] || echo "$file"; done | sed -n 1p)
q mount --upgrade m1 >/dev/null
stat "$file" >/dev/null
before=$(received 1)
[ "$(q mr task --only map:0 --input "$file" --split-size 1500K --map 'wc -l' --reducers 0 --workdir work)" = 192000 ]
sleep 1
moved=$(($(received 1) - before))
((moved > 1500 * 1024 && moved < 3000 * 1024)) || die "a split of 1500K fetched $moved bytes"

say "so are small files that share a task"
job run --json --input m/small --app wc --split-size 400K
[[ $summary =~ \"local_share\":\ (0\.[3-9]|1\.0) ]] || die "$summary"
rm -r m1/out

say "mr each runs each file on its host"
job each --input m/large -- sh -c 'sh round; hostname' sh {}
for name in a b c; do [ "$(cat "m1/out/$name")" = "host$(where "m1/large/$name")" ] || die "$(grep . m1/out/?)"; done
rm -r m1/out

say "hosts without the data take its tasks"
job run --input m/large/a "${count[@]}" --split-size 1366K
[[ $summary = *"; 33 % of the input was local"* ]] || die "$summary"
((moved > 2 * 1366 * 1024)) || die "the hosts sent only $moved bytes"

say "another filesystem has no local share"
job run --input text "${count[@]}" --split-size 1366K
[[ $(cat m1/out/part-*) = 524288 && $summary != *local* ]] || die "$summary"
