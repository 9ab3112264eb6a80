#!/usr/bin/env bash
# limit: 300
# Machines without FUSE form a cluster with --no-mount, from tokens that were saved with CRLF and a byte order mark.
# shellcheck source=tests/real/lib/cluster.sh
. "$TOP/tests/real/lib/cluster.sh"
mkdir dev
mount -t tmpfs none dev
cp -a /dev/{null,urandom,fd} dev
mount --bind dev /dev
C=$WORK/m1

say "the error names the option, and the option works"
expect 1 "needs /dev/fuse.*add --no-mount" q init --dir m1 --address "$(addr 1)"
expect 2 "cannot be combined with --mount" q init --dir m1 --no-mount --mount point
expect 0 "^not mounted" as_host host1 init --dir m1 --address "$(addr 1)" --no-mount
expect 2 "needs a token for a node" q join "$(q token create -C m1 --role read-write)" --dir client --no-mount
printf '\xef\xbb\xbf%s\r\n' "$(q token create -C m1)" | as_host host2 join - --dir m2 --address "$(addr 2)" --no-mount
as_host host3 join $'\xef\xbb\xbf'"$(q token create -C m1)" --dir m3 --address "$(addr 3)" --no-mount --witness --writeback$'\r'
healthy
q kv -C m1 put file text

say "the first machine finds the later ones while its own node is stopped"
until_ok 30 grep -q "$(addr 3)" m1/tls/cluster
halt m1
expect 0 "^text$" q kv -C m1 get file

say "up and a repeated command mount nothing"
q up --dir m1
expect 0 "run .quorumfs join --mount DIR --dir" q join --dir m2
refute compgen -G 'm?/mnt'

say "a mount can be added and removed"
umount -l /dev
expect 1 "inside the node's data" q join --dir m2 --mount m2/n2/point
q join --mount point --dir m2
expect 0 "^text$" cat point/file
q join --dir m2 --no-mount
expect 32 "not a mountpoint" mountpoint point
healthy

say "leave removes the node's list"
until_ok 30 test -s m3/tls/cluster
q leave --dir m3
refute test -e m3/tls
