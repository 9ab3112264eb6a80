#!/usr/bin/env bash
# writeback: long
# `mr run --hosts` with a real sshd on simulated machines: TLS, other mount points, broken hosts, chains and Ctrl-C.
# shellcheck source=tests/real/lib/machines.sh
. "$TOP/tests/real/lib/machines.sh"
[ -x /usr/sbin/sshd ] || skip "this case needs openssh-server"
make_machines 5

mkdir /run/sshd in mnt elsewhere work
for key in host-key user-key; do ssh-keygen -q -t ed25519 -N '' -f $key; done
printf '%s\n' "HostKey $WORK/host-key" "AuthorizedKeysFile $WORK/user-key.pub" "StrictModes no" "PidFile none" \
    "KexAlgorithms curve25519-sha256" >sshd_config
printf '%s\n' "IdentityFile $WORK/user-key" "UserKnownHostsFile /dev/null" "StrictHostKeyChecking no" >/etc/ssh/ssh_config
echo 'echo "a login script prints this" >&2' >home/.bashrc
for n in 2 3 4 5; do on $n "/usr/sbin/sshd -f $WORK/sshd_config -E $D/log/sshd$n"; done
for n in $(seq 12); do echo "line$n" >"in/$n"; done
run="timeout $(deadline 100) '$QFS' mr run --workdir $WORK/work --worker-timeout 20"

say "the environment and a key for the job travel through ssh"
cat >report <<END
#!/bin/sh
who=\$(hostname)-\$PPID; $(meeting 3)
echo "\$(hostname):\$UNIT:\${#LARGE}"
END
chmod +x report
expect 0 "3 parts" on 1 "UNIT=\"it's-metres\" LARGE=\$(printf %0100000d 0) $run --hosts host2:1,root@host3:2 \
    --map ./report --reduce 'cut -f1' --reducers 3 --input in --output plain"
[ "$(cut -f1 plain/part-* | sort -u | tr '\n' ' ')" = "host2:it's-metres:100000 host3:it's-metres:100000 " ] ||
    die "wrong output: $(cat plain/part-*)"
refute grep warning <<<"$said"
refute grep -r UNIT= .plain.mr-*

say "other hosts read a pipe from the current directory, and its job leaves nothing there"
before=$(ls -A)
expect 0 "^word.2" on 1 "echo word word | $run --hosts host2:1 --app wc --input - --output -"
[ "$(ls -A)" = "$before" ] || die "the job has left files: $(ls -A)"

say "Ctrl-C and SIGKILL leave no process"
interrupt INT 4 --hosts host1:1,host2:2,host3:1 --workdir "$WORK/work"
refute grep "warning: host" "$D/log/stopped"
interrupt KILL 2 --hosts host2:1,host3:1 --workdir "$WORK/work"

say "a job fails if no host can work, and names each"
echo word | on 1 "cat >private/input"
expect 1 "no host has a worker" on 1 "$run --hosts host2:1,host3:1 --app wc --input private/input --output none"
for n in 2 3; do grep -q "host host$n: cannot read the input" <<<"$said" || die "host$n is not named: $said"; done
on 1 "mkdir private/here"
expect 1 "host host2: cannot enter the directory .*--file" on 1 \
    "cd private/here; $run --hosts host2:1 --map cat --reducers 0 --input $WORK/in --output $WORK/none"
on 1 "ip addr add 10.79.0.1/24 dev eth0"
expect 1 "host host2: cannot reach the coordinator at 10.79.0.1" on 1 \
    "$run --hosts host2:1 --listen 10.79.0.1:7070 --app wc --input in --output none"

say "--hosts cluster uses the identities of the mounts, other mount points and --file, for a whole chain"
q cert init --ca ca >/dev/null
for n in 1 2 3; do
    issue "node$n" node
    issue "mount$n" read-write
    on $n "mv mount$n.pem private; '$QFS' node --id $n --data n$n --listen host$n:7100 --identity node$n.pem \
        --cluster 1=host1:7100,2=host2:7100,3=host3:7100 >$D/log/n$n 2>&1 &"
done
for n in 1 2 3; do
    point=$([ $n = 3 ] && echo elsewhere || echo mnt)
    on $n "'$QFS' mount -o identity=$WORK/private/mount$n.pem,wait=60s${MOUNT_OPTIONS:+,$MOUNT_OPTIONS} host$n:7100 $point"
done
on 1 "cp -r in mnt; cp report private/here/shipped"
stage="--file shipped --map ./shipped --reduce 'cut -f1' --reducers 3 --split-size 16"
expect 0 "made by 2 jobs" on 1 "cd private/here; UNIT=feet $run --hosts cluster:1 --input $WORK/mnt/in $stage \
    --then $stage --output $WORK/mnt/chain"
refute grep -i "warning\|error\|cannot" <<<"$said"
[ "$(on 1 'sort -u mnt/chain/part-* | xargs')" = "host1:feet:0 host2:feet:0 host3:feet:0" ] || die "a host left the chain"
[ "$(grep -c Accepted "$D/log/sshd2")" = 8 ] || die "the chain must log in once: $(cat "$D/log/sshd2")"

say "an unreachable host, a missing mount and another release are named, and the job continues"
printf '#!/bin/sh\necho quorumfs 0.0.9\n' >other-release
chmod +x other-release
on 5 "mount --bind other-release '$QFS'"
named() { [ "$(grep -c '^warning: host' "$D/log/broken")" = 3 ]; }
on 1 "cd mnt; $run --hosts host9,host4,host2,host5 --input in --output counted --reduce 'wc -l' \
    --map 'until [ -e $WORK/named ]; do sleep 0.1; done; cat'" >"$D/log/broken" 2>&1 &
until_ok 90 named
until_ok 60 on 1 "grep ' $(nproc) worker' mnt/.counted.mr-*/now/progress"
touch named
wait $!
logged broken "host host9: cannot start workers: .*(No route|timed out)"
logged broken "host host4: .*is the filesystem mounted there"
logged broken "host host5: .*another release \(quorumfs 0.0.9\)"
[ "$(on 2 'cat mnt/counted/part-*')" = 12 ] || die "the job lost input"

say "the hosts work once they have the mount and the release"
on 5 "umount '$QFS'"
for n in 4 5; do
    issue "mount$n" read-write
    on $n "'$QFS' mount -o identity=$WORK/mount$n.pem,wait=60s host1:7100 mnt"
    on 1 "cd mnt; $run --hosts host$n:1 --input in --output by$n --map hostname --reducers 0"
    [ "$(on 1 "sort -u mnt/by$n/part-*")" = "host$n" ] || die "host$n did not run the job"
done
until_ok 30 no_job_processes
