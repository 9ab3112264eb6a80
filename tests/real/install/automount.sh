#!/usr/bin/env bash
# A mount that an automounter starts must not leave the automounter's process group before it has mounted, because
# autofs blocks every other process at the mount point. `scripts/test --old-kernel automount` has a kernel with autofs.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
grep -qw autofs /proc/filesystems || skip "this kernel has no autofs"
up --no-mount
kv put file contents
mkdir "$WORK/point"
setsid --wait python3 - "$QFS" "$D" "$WORK" <<'P'
import fcntl, os, struct, subprocess, sys

AUTOFS_IOC_READY, AUTOFS_IOC_CATATONIC = 0x9360, 0x9362
program, cluster, work = sys.argv[1:]
point = f"{work}/point"
requests, kernel_end = os.pipe()
subprocess.run(["mount", "-i", "-t", "autofs", "-o", f"fd={kernel_end},pgrp={os.getpgrp()},minproto=5,maxproto=5,direct",
                "test", point], pass_fds=[kernel_end], check=True)
trigger = os.open(point, os.O_RDONLY)
reader = subprocess.Popen(["cat", f"{point}/file"], start_new_session=True, stdout=subprocess.PIPE)
try:
    _, _, wait_token = struct.unpack_from("iiI", os.read(requests, 4096))
    subprocess.run([program, "mount", "--pidfile", f"{work}/point.pid", cluster, point], timeout=90, check=True)
    fcntl.ioctl(trigger, AUTOFS_IOC_READY, wait_token)
    assert reader.communicate(timeout=90)[0] == b"contents"
    with open(f"{work}/point.pid") as pidfile:
        assert os.getsid(int(pidfile.read())) != os.getsid(0), "the mount process has not detached"
finally:
    fcntl.ioctl(trigger, AUTOFS_IOC_CATATONIC)
P
umount "$WORK/point"
down
