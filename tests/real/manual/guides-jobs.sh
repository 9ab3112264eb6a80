#!/usr/bin/env bash
# limit: 400
# The guides to jobs on several machines and to failed jobs work as written.
# shellcheck source=tests/real/lib/guides.sh
. "$TOP/tests/real/lib/guides.sh"
installed sshd
form_cluster
add_user ann
ssh-keygen -q -t ed25519 -N '' -f host-key
printf '%s\n' "HostKey $WORK/host-key" "PidFile none" >sshd_config
on_as ann 1 "mkdir .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; echo '* $(cat host-key.pub)' >.ssh/known_hosts"
for n in 1 2 3; do
    on_as ann 1 "cat .ssh/id_ed25519.pub" | on_as ann $n "mkdir -p .ssh; cat >.ssh/authorized_keys"
    on $n "mkdir /run/sshd; /usr/sbin/sshd -f $WORK/sshd_config -E $D/log/sshd$n"
done
on 1 "cd /mnt/quorumfs; mkdir books packed
    for n in \$(seq 12); do echo the whale and the Whales swimming >books/\$n.txt; done
    for day in mon tue wed; do echo \$day | gzip >packed/\$day.gz; done; echo damaged >packed/wed.gz
    printf 'import sys\nfor line in sys.stdin: print(\"bytes\", lenght(line), sep=\"\\\\t\")\n' >lengths.py"

say "pip finds Debian's copy of the library as a wheel, because the machines have no route out"
mkdir -p wheel/snowballstemmer-2.dist-info
cp -r /usr/lib/python3/dist-packages/snowballstemmer wheel || die "python3-snowballstemmer is missing; run scripts/setup --tests"
printf '%s\n' "Metadata-Version: 2.1" "Name: snowballstemmer" "Version: 2" >wheel/snowballstemmer-2.dist-info/METADATA
printf '%s\n' "Wheel-Version: 1.0" "Root-Is-Purelib: true" >wheel/snowballstemmer-2.dist-info/WHEEL
touch wheel/snowballstemmer-2.dist-info/RECORD
on 1 "cd $WORK/wheel; python3 -m zipfile -c /srv/snowballstemmer-2-py3-none-any.whl *
    printf '%s\n' [global] no-index=true find-links=/srv >/etc/pip.conf"
guide jobs-on-several-hosts "Check the machines" "Install the libraries"
listing_of jobs-on-several-hosts "Write the script" | on_as ann 1 "cat >/mnt/quorumfs/ann/stems.py"
guide jobs-on-several-hosts "Run the job"

say "each of the other machines can run the script with its library"
for n in 2 3; do
    expect 0 '^swim.12$' on_as ann 1 "cd /mnt/quorumfs/ann; quorumfs mr run --map 'env/bin/python stems.py && hostname >ran' --reduce sum \
        --input ../books --output one --hosts host$n:1; grep -x host$n ran; cat one/part-*; rm -r ran one .one.mr-*"
done

on_as ann 1 "cd /mnt/quorumfs/ann; quorumfs mr run --map 'sleep 1000' --reduce sum --input ../books --output phrases" >phrases.log 2>&1 &
job=$!
until_ok 60 on_as ann 2 "quorumfs mr status /mnt/quorumfs/ann/phrases | grep ' running '"
guide jobs-on-several-hosts "List, watch and cancel jobs"
exits_with 1 $job

guide failed-job "The command fails on one file" "A mapper fails"
expect 0 '^bytes.408$' on 1 "cat /mnt/quorumfs/lengths/part-*"

in_background 1 job "cd /mnt/quorumfs; quorumfs mr run --input books --output results --workers 1 --reduce count \
    --map 'touch started; until [ -e go ]; do sleep 0.1; done; cat'"
until_ok 60 on 2 "cd /mnt/quorumfs; test -e started && test -d .results.mr-*"
lose_machine 1
on 2 "touch /mnt/quorumfs/go"
guide failed-job "The job was interrupted"
expect 0 '^the whale and the Whales swimming.12$' on 2 "cat /mnt/quorumfs/results/part-*"
