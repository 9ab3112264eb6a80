# shellcheck shell=bash
# machines.sh - simulated machines for MapReduce jobs. Source it instead of net.sh. Each machine has its own network,
# name, mounts and directory $WORK/private, and is connected only to the others.
# shellcheck source=tests/real/lib/net.sh
. "$TOP/tests/real/lib/net.sh"

# on N COMMAND: runs a shell command on hostN, in the current directory.
on() { nsenter -t "$(cat "$WORK/host$1.pid")" --net --mount --uts bash -ec "cd '$PWD'; $2"; }

# Lists the processes of all machines.
machine_processes() {
    local file
    for file in "$WORK"/host?.pid; do [ ! -e "$file" ] || pgrep --ns "$(cat "$file")" --nslist net "$@" || true; done
}

teardown() { machine_processes | xargs -r kill -9; }

# make_machines N: starts host1 to hostN. The name host9 has an address at which nothing answers.
make_machines() {
    local n
    mkdir "$WORK/private" "$WORK/home"
    sed -i -E "s|^(root(:[^:]*){4}):[^:]*|\1:$WORK/home|" /etc/passwd
    echo "10.78.0.9 host9" >>/etc/hosts
    ip link add switch up type bridge
    for n in $(seq "$1"); do
        echo "10.78.0.$n host$n" >>/etc/hosts
        unshare --net --mount --uts sh -c "hostname host$n; echo \$\$ >host$n.pid; exec sleep infinity" &
        until_ok 30 test -s "host$n.pid"
        ip link add "link$n" up master switch type veth peer name eth0 netns $!
        disown
        on "$n" "mount -t tmpfs none private; ip link set lo up; ip addr add 10.78.0.$n/24 dev eth0; ip link set eth0 up"
    done
}

# meeting N: prints a command that waits until N tasks with different values of $who have run it in this job.
meeting() {
    echo "touch $WORK/met-\$MR_JOB-\$who; until [ \$(ls $WORK | grep -c ^met-\$MR_JOB) -ge $1 ]; do sleep 0.1; done"
}

no_job_processes() { [ -z "$(machine_processes -f ' mr (launched|executor|run)|^sleep 654|^srun ')" ]; }

# interrupt SIGNAL TASKS OPTION...: signals a job on host1 once that many tasks run, and checks that nothing survives.
interrupt() {
    rm -f "$WORK"/running-*
    on 1 "echo \$\$ >coordinator; exec env --default-signal '$QFS' mr run --input in --output stopped --reducers 0 \
        --map 'touch $WORK/running-\$MR_TASK; sleep 654 | cat' ${*:3}" >"$D/log/stopped" 2>&1 &
    until_ok 90 test -e "$WORK/running-$(($2 - 1))"
    refute no_job_processes
    kill "-$1" "$(cat coordinator)"
    exits_with "$([ "$1" = KILL ] && echo 137 || echo 130)" $!
    until_ok 30 no_job_processes
}
