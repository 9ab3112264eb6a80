#!/usr/bin/env bash
# `mr run --launcher` with a real Slurm on simulated machines.
# shellcheck source=tests/real/lib/machines.sh
. "$TOP/tests/real/lib/machines.sh"
for program in /usr/sbin/slurmctld /usr/sbin/slurmd /usr/bin/srun; do
    [ -x $program ] || skip "this case needs slurmctld, slurmd and slurm-client"
done
make_machines 3

mkdir in work state
export SLURM_CONF=$WORK/slurm.conf
cat >"$SLURM_CONF" <<END
ClusterName=test
SlurmctldHost=host1
AuthType=auth/none
CredType=cred/none
ProctrackType=proctrack/pgid
TaskPlugin=task/none
MpiDefault=none
MailProg=/bin/true
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SlurmUser=root
SlurmdParameters=config_overrides
StateSaveLocation=$WORK/state
SlurmdSpoolDir=$WORK/private
SlurmctldPidFile=$WORK/private/slurmctld.pid
SlurmdPidFile=$WORK/private/slurmd.pid
NodeName=host[2-3] CPUs=2
PartitionName=all Nodes=ALL Default=YES State=UP
END
on 1 "/usr/sbin/slurmctld -D >$D/log/slurmctld 2>&1 &"
for n in 2 3; do on $n "/usr/sbin/slurmd -D >$D/log/slurmd$n 2>&1 &"; done
idle() { [ "$(on 1 'sinfo -h -t idle -o %D')" = 2 ] && [ -z "$(on 1 'squeue -h')" ]; }
until_ok 90 idle
for n in $(seq 12); do echo "line$n" >"in/$n"; done
run="timeout $(deadline 100) '$QFS' mr run --workdir $WORK/work --worker-timeout 20 --input in"

say "one allocation serves a whole chain, with the coordinator's environment"
cat >report <<END
#!/bin/sh
who=\$SLURM_PROCID; $(meeting 4)
echo "\$(hostname):\$SLURM_JOB_ID:\$UNIT"
END
chmod +x report
stage="--map ./report --reduce 'cut -f1' --reducers 8 --split-size 16"
expect 0 "warning: .*without TLS" on 1 "UNIT=metres $run --launcher 'srun -n 4' $stage --then $stage --output chain"
[ "$(sort -u chain/part-* | xargs)" = "host2:1:metres host3:1:metres" ] || die "wrong output: $(cat chain/part-*)"
[ "$(grep -ci 'warning\|error' <<<"$said")" = 1 ] || die "there are further messages: $said"
until_ok 60 idle

say "Ctrl-C leaves no process and frees the allocation"
interrupt INT 4 "--launcher 'srun -n 4'" --workdir "$WORK/work"
until_ok 60 idle

say "a node without the filesystem is named, and the job continues"
mkdir shared
on 3 "mount -t tmpfs none shared"
on 1 "$run --launcher 'srun -N 2 --kill-on-bad-exit --label' --output shared/out --reduce 'wc -l' \
    --map 'until grep -q host3 $D/log/missing; do sleep 0.1; done; cat'" >"$D/log/missing" 2>&1
logged missing "warning: host host3: .*is the filesystem mounted there"
[ "$(cat shared/out/part-*)" = 12 ] || die "the job lost input"

say "a launcher that fails ends the job with its message"
expect 1 "invalid partition" on 1 "$run --launcher 'srun -p absent' --app wc --output none"
