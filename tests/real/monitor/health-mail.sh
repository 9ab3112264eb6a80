#!/usr/bin/env bash
# limit: 300
# writeback: long
# The timer's command reports each change of health once, with the manual's example for mail, and retries a failure.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
make_cluster node node node,store=300M,store=300M
mkdir bin
cat >bin/mail <<'END'
#!/bin/sh
[ ! -e "$WORK/mail-is-down" ] || exit 75
{ printf 'Subject: %s\n' "$2" && cat; } | tee -a "$WORK/mailbox" >"$WORK/last"
END
chmod +x bin/mail
touch mailbox node.conf
read -ra command < <(sed -n 's|^ExecStart=@bindir@/quorumfs||p' "$TOP/packaging/systemd/quorumfs-notify.service.in")
tick() { PATH=$WORK/bin:$PATH q "${command[@]}" -C "$C" --config node.conf --state state "$@"; }
reports() { tick && grep -q "$1" last; }
is_silent() { : >mailbox && tick && [ ! -s mailbox ]; }

expect 2 "NOTIFY is not set" tick
grep -o "NOTIFY='mail.*" "$TOP/docs/MONITORING.md" >node.conf
is_silent || die "a healthy cluster was reported: $(cat last)"
tick --test
expect 0 "^Subject: quorumfs on .*: ok$" cat last

say "the subject names a warning, and stays one line of text"
name=$'$(touch ran)\nBcc: x'
q volume create "$name" --size 1M -C "$C"
head -c 1000K /dev/urandom >"$M/$name/file"
until_ok 30 reports "^Subject: .*: warning: the volume /..touch ran.*Bcc: x is 9.% full"
refute test -e ran
rm "$M/$name/file"
until_ok 30 reports "^Subject: .*: ok$"

say "a fault that ends while mail is down is reported later"
touch mail-is-down
halt m2
expect 1 "failed with status 75" tick
expect 1 "failed with status 75" tick
q up --dir m2 >/dev/null
healthy
rm mail-is-down
reports "^ended: node 2 (host2) does not answer"
until_ok 30 is_silent

say "a dead disk is reported once"
halt m3
umount "$D/store3.2"
q up --dir m3 >/dev/null
until_ok 60 reports "node 3 (host3) cannot use the disk $D/store3.2"
until_ok 30 is_silent

say "a second fault is reported during the first"
halt m2
reports "^Subject: .*: degraded: node 2 (host2) does not answer, and . more"
expect 0 "cannot use the disk" cat last

say "the members of node.conf are used without -C, and a check that cannot run is reported"
printf '%s\n' "NOTIFY='cat >last'" "CLUSTER=1=$(addr 1)" "IDENTITY=$WORK/m1/tls/node.pem" >node.conf
q notify --config node.conf --state other
expect 0 "node 2 .host2. does not answer" cat last
echo "IDENTITY=$WORK/absent" >>node.conf
q notify --config node.conf --state other
expect 0 "cannot check the cluster" cat last
mail_advises() { grep "^  $1 (.*$2" last; }
mail_advises check-failed "correct the setting"
expect 0 "$WORK/absent" q notify --config node.conf --state other
sed -i '$d' node.conf
q notify --config node.conf --state other
expect 0 "^ended: this machine cannot check" cat last
