#!/usr/bin/env bash
# tier: gate
# The handles of files and directories, also of those in snapshots, are valid on a mount that has never seen them.
# shellcheck source=tests/real/lib/lib.sh
. "$TOP/tests/real/lib/lib.sh"
up --nodes 1 >/dev/null
mkdir -p "$M/a/b"
echo old >"$M/a/b/file"
q snapshot create -C "$D" first
mv "$M/a" "$M/moved"

for path in moved/b .snapshots .snapshots/first{,/a/b,/a/b/file}; do
    say "$path"
    fresh=$(mktemp -d "$WORK/fresh.XXXXXX")
    mount_at --pidfile "$fresh.pid" "$D" "$fresh"
    python3 - "$M/$path" "$fresh" <<'P'
import ctypes, os, struct, sys
AT_FDCWD, HANDLE_BYTES = -100, 128
path, fresh = sys.argv[1:]
libc = ctypes.CDLL(None, use_errno=True)
handle = ctypes.create_string_buffer(struct.pack("Ii", HANDLE_BYTES, 0) + bytes(HANDLE_BYTES))
assert libc.name_to_handle_at(AT_FDCWD, path.encode(), handle, ctypes.byref(ctypes.c_int()), 0) == 0
fd = libc.open_by_handle_at(os.open(fresh, os.O_RDONLY), handle, os.O_RDONLY)
assert fd >= 0, os.strerror(ctypes.get_errno())
if os.path.isdir(path):
    assert os.listdir(fd) == os.listdir(path)
else:
    assert os.read(fd, 100) == b"old\n"
assert os.listdir(fresh) == ["moved"]
P
    umount "$fresh"
done
