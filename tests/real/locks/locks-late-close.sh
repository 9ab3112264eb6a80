#!/usr/bin/env bash
# limit: 300
# A closed file is not locked, although another program's asynchronous writes fill the kernel's queue for the close.
# shellcheck source=tests/real/lib/hosts.sh
. "$TOP/tests/real/lib/hosts.sh"
command -v fio >/dev/null || skip "fio is not installed"
start_hosts
mount_on 2
touch m2/closed m2/held
truncate -s 64M m2/load
fio --name=load --filename=m2/load --ioengine=libaio --direct=1 --iodepth=1024 --bs=64k --rw=randwrite --thread \
    --time_based --runtime=250 >/dev/null &
load=$!
has_sent() { (($(sent 2) > 10000000)); }
until_ok 60 has_sent
python3 - <<'PY'
import fcntl
import struct

for attempt in range(60):
    with open("m2/closed", "r+") as file:
        if attempt < 30:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        else:
            fcntl.fcntl(file, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0))
PY

say "a lock stays held if only a copy of its descriptor was closed"
exec 3<m2/held
flock 3
refute flock -n m2/held true
exec 3<&-
flock -n m2/held true
kill $load || die "the writes ended too early"
wait $load || true
