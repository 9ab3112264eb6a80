#!/usr/bin/env bash
# limit: 400
# release: 0.7.0
# writeback: yes
# A mount of 0.7.0 is upgraded with its files and locks, and cannot go back. While the nodes still run 0.7.0, it keeps
# refused pages through the changes that its own programs and another mount make to the file.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
. "$TOP/tests/real/lib/quotas.sh"
OLD=$("$TOP/tests/real/old/build.sh" 0.7.0)
QFS=$OLD up --nodes 1
mkdir point
ln -s "$OLD" quorumfs
QFS=$WORK/quorumfs mount_at --pidfile point.pid --log point.log "$D" point
exec 5>point/file
flock 5
echo before >&5

ln -sf "$QFS" quorumfs
q mount --upgrade point
[ "/proc/$(<point.pid)/exe" -ef "$QFS" ] || die "the old program is still running"
echo upgraded >&5
refute flock --nonblock "$M/file" true

say "0.7.0 refuses to take the mount back"
ln -sf "$OLD" quorumfs
expect 1 'cannot read the state' q mount --upgrade point
echo refused >&5
exec 5>&-
expect 0 '^before upgraded refused$' xargs -a "$M/file"

say "the pages outlast changes of other bytes below format level 0.8.0"
quota set "$ANN" --size 32K
python3 - "$ANN" "$M/array" <<'END'
import ctypes, errno, mmap, os, sys
PAGE, SIZE = 4096, 1 << 20
def fallocate(mode, off, length):
    assert ctypes.CDLL(None).fallocate(fd, mode, ctypes.c_int64(off), ctypes.c_int64(length)) == 0
fd, source = os.open("point/array", os.O_RDWR | os.O_CREAT), os.open("point/file", os.O_RDONLY)
os.fchown(fd, int(sys.argv[1]), -1)
os.ftruncate(fd, SIZE)
pages = mmap.mmap(fd, 0)
pages[:] = b"k" * SIZE
try:
    pages.flush()
    sys.exit("the pages were not refused")
except OSError as error:
    assert error.errno == errno.EDQUOT
os.ftruncate(fd, SIZE - PAGE)
os.ftruncate(fd, SIZE)
fallocate(0, SIZE, PAGE)
fallocate(3, 0, 10)  # punches a hole
assert os.copy_file_range(source, fd, 6, 0, 10) == 6
other = os.open(sys.argv[2], os.O_WRONLY)
assert os.pwrite(other, b"other", 16) == 5
os.fchmod(other, 0o600)
os.close(other)
with open("expected", "wb") as file:
    file.write((bytes(10) + b"beforeother").ljust(SIZE - PAGE, b"k") + bytes(2 * PAGE))
END
cmp expected point/array
quota set "$ANN" --size 1G
until_ok 10 cmp expected "$M/array"
