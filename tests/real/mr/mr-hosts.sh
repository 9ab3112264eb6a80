#!/usr/bin/env bash
# A job on several hosts is private, does not depend on the host, and names a firewall that is in its way.
# shellcheck source=tests/real/lib/machines.sh
. "$TOP/tests/real/lib/machines.sh"
[ -x /usr/sbin/sshd ] || skip "this case needs openssh-server"
command -v nft >/dev/null || skip "this case needs nftables"
make_machines 2

mkdir /run/sshd in work home/.ssh
for key in host-key user-key; do ssh-keygen -q -t ed25519 -N '' -f $key; done
printf '%s\n' "HostKey $WORK/host-key" "AuthorizedKeysFile $WORK/user-key.pub" "StrictModes no" "PidFile none" \
    "KexAlgorithms curve25519-sha256" >sshd_config
echo "host2 $(cat host-key.pub)" >known_hosts
printf '%s\n' "IdentityFile $WORK/user-key" "UserKnownHostsFile $WORK/known_hosts" "RemoteCommand tmux new -A" \
    "RequestTTY force" >/etc/ssh/ssh_config
on 2 "/usr/sbin/sshd -f $WORK/sshd_config -E $D/log/sshd2"
for n in $(seq 6); do seq 3 >"in/$n"; done
run="timeout 100 '$QFS' mr run --workdir $WORK/work --worker-timeout 20 --input in --output out --replace"
both="--workers 1 --hosts host2:1"
# This mapper waits until both hosts have run it.
printf '%s\n' "who=\$(hostname); $(meeting 2)" cat >together
# start OPTIONS: runs a job in the background, and sets $job.
start() {
    rm -f go
    on 1 "$run $*" >"$D/log/job" 2>&1 &
    job=$!
}
# finish LINES: lets the job end, and checks the number of lines in its output.
finish() {
    touch go
    wait "$job" || die "the job failed: $(cat "$D/log/job")"
    [ "$(cat out/part-* | wc -l)" = "$1" ] || die "wrong output: $(cat out/part-* "$D/log/job")"
}
held="until [ -e $WORK/go ]; do sleep 0.1; done"
has_workers() { grep -qs " $1 worker" .out.mr-*/now/progress; }

say "without an identity, every port of the job is in its range and needs the job's key"
start "$both --ports 7200-7201 --reducers 2 --reduce cat --map '$held; sh together; printenv QUORUMFS_IDENTITY || :'"
until_ok 60 has_workers 2
ports() { on "$1" "ss -Hltn 'not sport 22'" | awk '{ sub(/.*:/, "", $4); print $4 }' | sort -u | xargs; }
[[ $(ports 1) = "7200 7201" && $(ports 2) = 720[01] ]] || die "other ports are open: $(ports 1); $(ports 2)"
for address in host1:7200 host1:7201 "host2:$(ports 2)"; do
    expect 1 "a TLS certificate is required" on 2 "'$QFS' mr worker $address --workdir $WORK/work"
done
refute grep -rl "PRIVATE KEY" .out.mr-* work
finish 18
refute grep "without TLS" "$D/log/job"
expect 1 "needs a free port for each worker" on 1 "$run --app wc --hosts host2:1 --ports 22-22 --listen host1:7070"

say "mr each gives the same files on every host"
rm -r out
on 1 "umask 027; ${run/mr run/mr each} --hosts host2:2 -- sh -c 'hostname; cat \"\$1\"' sh {}"
[ "$(xargs <out/6) $(stat -c %a out/6)" = "host2 1 2 3 640" ] || die "wrong result: $(ls -l out)"
rm -r out

say "with --listen, the same user can add a worker by hand"
start "--hosts localhost:1 --listen host1:7070 --reducers 0 --map 'sh together'"
until_ok 60 has_workers 1
[ "$(stat -c %a .out.mr-*/now/key)" = 600 ] || die "others can read the key"
on 2 "'$QFS' mr worker out --workdir $WORK/work"
finish 18
refute test -e "$(echo .out.mr-*)/now/key"

say "the printed worker command works on another host, and the advised identity keeps strangers out"
invitation() { sed -n "s|.*waiting for workers: quorumfs|timeout $(deadline 60) '$QFS'|p" "$D/log/job" | grep .; }
invite() {
    : >"$D/log/job"
    run=${run/mr run/mr coordinator} start "--map cat --reducers 0 $*"
    until_ok 60 invitation
}
invite "--listen '*:7070'"
logged job "use --identity FILE"
on 2 "$(invitation)"
finish 18
q cert init --ca ca >/dev/null
issue user read-write
invite "--listen 0.0.0.0:7070 --identity user.pem"
expect 1 "certificate is required" on 2 "$(invitation)"
on 2 "$(invitation) --identity user.pem"
finish 18

say "a host with another version of a named file is refused"
for n in 1 2; do on $n "echo 'cat \$1 >/dev/null; cat' >private/map.sh; truncate -s 17M private/table"; done
named="$both --reducers 0 --map 'echo >>$WORK/log; cat log >/dev/null; $held; sh private/map.sh private/table"
echo "a log that grows" >log
start "$named | sh together'"
finish 18
refute grep warning "$D/log/job"
on 2 "printf x | dd of=private/table bs=1 seek=9000000 conv=notrunc status=none"
start "$named'"
logged job "host host2 was refused: its .*private/table differs"
finish 18
on 2 "rm private/map.sh"
expect 1 "host host2 was refused: the job names the file private/map.sh" \
    on 1 "$run --hosts host2:1 --reducers 0 --map 'sh private/map.sh'"
grep -q "pass it with --file" <<<"$said"
start "--hosts host2:1 --reducers 0 --file private/map.sh --map 'sh map.sh /dev/null'"
finish 18

say "--file also helps a host that lacks the job's directory"
elsewhere="mkdir -p private/here; cd private/here; ${run/--input in --output out/--input $WORK/in --output $WORK/far} \
    --hosts host2:1 --reducers 0 --map 'sh map.sh /dev/null'"
expect 1 "cannot enter the directory .*use --file" on 1 "$elsewhere"
on 1 "$elsewhere --file ../map.sh"
cat in/* | cmp - <(cat far/part-*)

say "--skip-bad leaves out no record that another host can map"
cat >fragile <<END
who=\$(hostname); $(meeting 2)
while read -r line; do [ "\$line" != 2 ] && [ -e private/map.sh ] && echo "\$line" || exit 1; done
END
start "$both --reducers 0 --skip-bad 100 --map 'sh fragile'"
finish 12
logged job "on host2 the mapper failed on records that another host could map"
[ "$(cut -f2 out/_skipped | sort -u)" = 2 ] || die "good records were skipped: $(cat out/_skipped)"

say "a job that only a broken host could finish is resumed after its repair"
cat >fragile <<END
who=\$(hostname); $(meeting 2)
touch ran-\$who-\$MR_TASK
if [ \$who = host1 ]; then
    until [ \$(ls ran-host2-* | wc -l) -ge 5 ]; do sleep 0.1; done
    [ \$(ls ran-host1-* | wc -l) -lt 4 ] || kill -9 \$(cat worker.pid)
fi
while read -r line; do [ -e private/map.sh ] || [ -e repaired ] || exit 1; echo "\$line"; done
END
start "--hosts host2:1 --listen 10.78.0.1:7210 --reducers 0 --skip-bad 100 --map 'sh fragile'"
until_ok 60 has_workers 1
on 1 "echo \$\$ >worker.pid; exec '$QFS' mr worker out --workdir $WORK/work" &
refute wait $job
logged job "repair that host and resume"
touch repaired
on 1 "timeout 100 '$QFS' mr run --resume out --hosts host2:1 --workdir $WORK/work"
[ "$(cat out/part-* | wc -l)" = 18 ] || die "records are missing"

say "with --attempts 1, a command whose worker dies does not start again"
expect 1 "lets its command start only once" on 1 "$run --workers 1 --attempts 1 --reducers 0 \
    --map 'echo >>starts; kill -9 \$(ps -o ppid= \$(ps -o ppid= \$PPID)); exec sleep 654'"
[ "$(wc -l <starts)" = 1 ] || die "the command started again"

say "a firewall is named with host and port, and the job finishes"
firewall() {
    for n in 1 2; do
        on $n "nft flush ruleset; nft -f -" <<<"table inet f { chain i { type filter hook input priority 0; policy drop
            iif lo accept; ct state established accept; tcp dport { $1 } accept; }; }"
    done
}
firewall 22
start "$both --ports 7200-7209 --reducers 0 --map '$held; cat'"
logged job "host host2: cannot reach the coordinator at (host1|10.78.0.1):720[0-9]: .*firewall"
finish 18
firewall "22, 7070"
start "$both --listen 10.78.0.1:7070 --ports 7200-7209 --reducers 4 --reduce cat --map '$held; cat'"
logged job "host host[12]: host[12] cannot connect to its worker at 10.78.0.[12]:720[0-9]: .*firewall"
finish 18

say "on a cluster made by init, --hosts cluster finds the names that ssh knows, and uses TLS and the same file names"
firewall "22, 7100, 7200-7209"
on 1 "'$QFS' init --dir $WORK/private/q --address 10.78.0.1:7100" >/dev/null
token=$(on 1 "'$QFS' token create -C $WORK/private/q")
on 2 "'$QFS' join --dir $WORK/private/r --address 10.78.0.2:7100 $token" >/dev/null
on 1 "cp -r in together private/q/mnt"
cluster="cd private/q/mnt; $run --hosts cluster:1 --ports 7200-7209 --reducers 2 --reduce 'cut -f1' \
    --map 'sh together >/dev/null; cat \$MR_INPUT_PATH >/dev/null && dirname \$MR_INPUT_FILE'"
check_cluster() {
    expect 0 "2 parts" on 1 "$1 $cluster"
    refute grep -i warning <<<"$said"
    [ "$(on 1 'sort -u private/q/mnt/out/part-*')" = "$WORK/private/q/mnt/in" ] || die "the input has several names"
}
# Without an identity the name comes from DNS, and with one also from the cluster.
check_cluster "export QUORUMFS_IDENTITY=;"
sed -i 's/ host2$/ other host2/' /etc/hosts
check_cluster ""
# Now ssh knows the host only under an alias.
sed -i s/^host2/10.78.0.2/ known_hosts
sed -i '/^IdentityFile/d' /etc/ssh/ssh_config
printf '%s\n' "Host second" "  HostName 10.78.0.2" "  IdentityFile $WORK/user-key" >home/.ssh/config
check_cluster ""
for prefix in "" "mv private/q/tls/mount.pem private;"; do
    expect 0 "1 part" on 1 "$prefix cd private/q/mnt; $run --app wc --launcher env"
    refute grep -i warning <<<"$said"
done

say "the advised identity replaces a key that the workers cannot read"
keyless="cd private/q/mnt; $run --app wc --launcher 'rm -f .out.mr-*/now/key; env'"
expect 1 "cannot read the job's key.*use --identity" on 1 "$keyless"
expect 0 "1 part" on 1 "$keyless --identity $WORK/private/mount.pem"

say "a worker that finds this machine's identity joins jobs with and without TLS"
by_hand() {
    on 1 "$1 cd private/q/mnt; ${run/mr run/mr coordinator} --app wc --listen 10.78.0.1:7209" >"$D/log/job" 2>&1 &
    expect 0 "$2" on 2 "cd private/r/mnt; timeout $(deadline 60) '$QFS' mr worker --wait out --workdir $WORK/work --ports 7200-7208"
    wait $! || die "the job failed: $(cat "$D/log/job")"
}
on 1 "mv private/mount.pem private/q/tls; rm -r private/q/mnt/out private/q/mnt/.out.mr-*"
by_hand "" ""
refute grep -i warning - "$D/log/job" <<<"$said"
on 1 "rm -r private/q/mnt/out private/q/mnt/.out.mr-*"
by_hand "export QUORUMFS_IDENTITY=;" "warning: the job does not use TLS"
on 1 "rm -r private/q/mnt/out private/q/mnt/.out.mr-*"

say "a coordinator needs --listen, and a worker with --identity stays out of a job without TLS"
coordinator="cd private/q/mnt; QUORUMFS_IDENTITY= ${run/mr run/mr coordinator} --app wc"
worker="cd private/r/mnt; timeout $(deadline 60) '$QFS' mr worker --wait out --workdir $WORK/work --ports 7200-7208"
on 1 "cd private/q/mnt; QUORUMFS_IDENTITY= $run --workers 1 --reducers 0 --map 'sleep 654'" >"$D/log/job" 2>&1 &
expect 1 "runs without --listen" on 2 "$worker"
on 1 "'$QFS' mr cancel private/q/mnt/out"
refute wait $!
on 1 "$coordinator --listen 10.78.0.1:7209" >"$D/log/job" 2>&1 &
job=$!
on 2 "$worker --identity $WORK/private/r/tls/mount.pem" >"$D/log/strict" 2>&1 &
until_ok 30 grep -q "runs without a TLS identity" "$D/log/strict"
on 1 "test ! -e private/q/mnt/out"
on 2 "$worker"
wait $job || die "the job failed: $(cat "$D/log/job")"
on 2 "'$QFS' down --dir $WORK/private/r" >/dev/null
on 1 "'$QFS' down --dir $WORK/private/q" >/dev/null
until_ok 30 no_job_processes
