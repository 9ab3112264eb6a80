#!/usr/bin/env python3
"""attributes.py EXT4_DIR MOUNT_A MOUNT_B ROUNDS [FIRST_SEED]

Runs random system calls as several users on ext4 and on one of two mounts, chosen at random. After each call, the
result and the attributes that the other mount shows must equal those on ext4."""
import collections
import contextlib
import ctypes
import errno
import fcntl
import os
import random
import stat
import struct
import sys
import time

LIBC = ctypes.CDLL(None, use_errno=True)
GETFLAGS, SETFLAGS = 0x80086601, 0x40086602
IMMUTABLE, APPEND, NODUMP, NOATIME = 0x10, 0x20, 0x40, 0x80
FLAGS = IMMUTABLE | APPEND | NODUMP | NOATIME
AT_FDCWD, AT_SYMLINK_FOLLOW, CLOCK_REALTIME_COARSE = -100, 0x400, 5
ACCESS, DEFAULT, CAPABILITY = "system.posix_acl_access", "system.posix_acl_default", "security.capability"
BIND_SERVICE = struct.pack("<5I", 0x2000001, 1 << 10, 0, 0, 0)
ROOT = (0, 0, [])
USERS = [ROOT, ROOT, (1001, 2001, []), (1002, 2002, [2001]), (1003, 2003, [])]
FILES, DIRS, NEW = ["f", "d/f"], ["d"], ["new", "d/new"]
MODES = [0o666, 0o777, 0o640, 0o751, 0o2666, 0o2777, 0o4777, 0o6767, 0o6777]
STEPS = 40


def checked(result):
    if result < 0:
        raise OSError(ctypes.get_errno(), "system call failed")


@contextlib.contextmanager
def opened(path, flags, mode=0):
    fd = os.open(path, flags, mode)
    try:
        yield fd
    finally:
        os.close(fd)


def become(user):
    uid, gid, groups = user
    os.seteuid(0)
    os.setgroups(groups)
    os.setegid(gid)
    os.seteuid(uid)


def get_flags(fd):
    return struct.unpack("II", fcntl.ioctl(fd, GETFLAGS, bytes(8)))[0]


def set_flags(path, flags):
    with opened(path, os.O_RDONLY) as fd:
        fcntl.ioctl(fd, SETFLAGS, struct.pack("II", get_flags(fd) & ~FLAGS | flags, 0))


def random_acl(rng):
    users = [(2, uid) for uid in (1001, 1003) if rng.random() < 0.5]
    groups = [(8, gid) for gid in (2001, 2002) if rng.random() < 0.3]
    entries = [(1, -1)] + users + [(4, -1)] + groups + ([(16, -1)] if users or groups else []) + [(32, -1)]
    return struct.pack("<I", 2) + b"".join(
        struct.pack("<HHi", tag, rng.choice([0, 5, 6, 7, 7, 7]), who) for tag, who in entries)


def create(path, mode):
    os.close(os.open(path, os.O_CREAT | os.O_WRONLY, mode))


def read(path):
    with opened(path, os.O_RDONLY) as fd:
        return os.read(fd, 1 << 16)


def write(path, flags):
    with opened(path, flags) as fd:
        return os.write(fd, b"data")


def fallocate(path, flags, mode, length):
    with opened(path, flags) as fd:
        checked(LIBC.fallocate(fd, mode, ctypes.c_int64(0), ctypes.c_int64(length)))


def copy(path):
    with opened("source", os.O_RDONLY) as source, opened(path, os.O_WRONLY) as target:
        return os.copy_file_range(source, target, 4)


def rename(source, target, flags):
    checked(LIBC.renameat2(AT_FDCWD, source.encode(), AT_FDCWD, target.encode(), flags))


def tmpfile(path, flags, mode):
    with opened(os.path.dirname(path) or ".", os.O_TMPFILE | os.O_RDWR | flags, mode) as fd:
        os.write(fd, b"unnamed")
        links = os.fstat(fd).st_nlink
        checked(LIBC.linkat(AT_FDCWD, b"/proc/self/fd/%d" % fd, AT_FDCWD, path.encode(), AT_SYMLINK_FOLLOW))
        return links


def candidates(rng):
    """Returns one call of each kind as (function, arguments...)."""
    pick = rng.choice
    file, path, new, mode = pick(FILES * 2 + NEW), pick(FILES + DIRS * 2 + NEW), pick(NEW), pick(MODES)
    writing = pick([os.O_WRONLY, os.O_RDWR, os.O_WRONLY | os.O_APPEND])
    return [
        (create, pick(FILES + NEW), mode), (os.mkdir, new, mode), (os.rmdir, new), (os.unlink, pick([file, new])),
        (os.link, file, new), (rename, file, pick(FILES + NEW), pick([0, 1, 2, 4, 5])),
        (tmpfile, new, pick([0, 0, os.O_EXCL]), mode), (read, file), (write, file, writing), (copy, file),
        (write, file, writing | os.O_TRUNC), (os.truncate, file, rng.randrange(100, 5000)),
        (fallocate, file, writing, pick([0, 1, 3, 16, 17]), pick([2, 8192])),
        (os.chmod, path, mode), (os.chmod, file, mode), (os.chown, path, pick([-1, -1, 1001]), pick([2001, 2002])),
        (os.utime, path, pick([None, (1, rng.randrange(1 << 30))])),
        (os.setxattr, path, ACCESS, random_acl(rng)), (os.setxattr, pick(["d", path]), DEFAULT, random_acl(rng)),
        (os.setxattr, file, CAPABILITY, BIND_SERVICE), (os.setxattr, path, "user.x", rng.randbytes(8)),
        (os.removexattr, path, pick([ACCESS, DEFAULT, "user.x"])),
        (set_flags, path, pick([0, IMMUTABLE, APPEND, NODUMP, NOATIME])),
    ]


def attempt(top, user, call):
    os.chdir(top)
    become(user)
    try:
        return call[0](*call[1:])
    except OSError as error:
        return errno.errorcode[error.errno]
    finally:
        become(ROOT)


def describe(path):
    try:
        st = os.lstat(path)
    except FileNotFoundError:
        return {}
    facts = {name: os.getxattr(path, name).hex() for name in os.listxattr(path) if name != "security.selinux"}
    facts.update(mode=oct(st.st_mode), owner=(st.st_uid, st.st_gid), links=st.st_nlink, device=st.st_rdev,
                 ctime=(st.st_ino, st.st_ctime_ns), mtime=(st.st_ino, st.st_mtime_ns))
    if not stat.S_ISDIR(st.st_mode):
        facts["size"] = st.st_size
    if not stat.S_ISCHR(st.st_mode):
        with opened(path, os.O_RDONLY) as fd:
            facts["flags"] = get_flags(fd) & FLAGS
    return facts


def snapshot(top):
    return {(name, key): value for name in ["."] + DIRS + FILES + NEW
            for key, value in describe(f"{top}/{name}").items()}


def comparable(before, after):
    """Replaces each time with whether it changed."""
    return {key: before.get(key) != value if key[1].endswith("time") else value for key, value in after.items()}


def populate(top, seed):
    rng = random.Random(seed)
    os.umask(0)
    os.makedirs(top + "/d")
    os.chdir(top)
    for name in FILES + ["source"]:
        create(name, 0o666)
        write(name, os.O_WRONLY)
    for name in DIRS + FILES:
        os.chown(name, rng.choice([1001, 1002, 1003]), 2001)
        os.chmod(name, rng.choice(MODES if name in FILES else [0o777, 0o2777]))


def wait_for_tick():
    """Many kernels take file times from a coarse clock."""
    now = time.time_ns()
    while time.clock_gettime_ns(CLOCK_REALTIME_COARSE) <= now:
        time.sleep(0.001)


def same_result(expected, actual, state):
    """The kernel does not see the flags of a FUSE inode, so it may report another reason for a refusal first."""
    protected = any(key == "flags" and value & (IMMUTABLE | APPEND) for (_, key), value in state.items())
    return expected == actual or (protected and expected == "EPERM" and actual in ("EACCES", "EISDIR", "ENOTDIR"))


def is_current(state, path, name, value):
    """An access ACL of three entries is stored as the mode alone."""
    if name == ACCESS and (path, name) not in state and (path, "mode") in state and len(value) == 28:
        return state[path, "mode"].endswith("".join(map(str, value[6::8])))
    return state.get((path, name)) == value.hex()


def run_round(seed, local, mounts, outcomes):
    rng = random.Random(seed)
    populate(local, seed)
    populate(mounts[0], seed)
    before = snapshot(local), snapshot(mounts[1])
    for step in range(STEPS):
        user, call = rng.choice(USERS), rng.choice(candidates(rng))
        if call[0] is os.setxattr and is_current(before[0], *call[1:]):
            continue  # ext4 does not count an equal value as a change
        rng.shuffle(mounts)
        os.umask(rng.choice([0, 0o022, 0o077]))
        wait_for_tick()
        expected, actual = attempt(local, user, call), attempt(mounts[0], user, call)
        after = snapshot(local), snapshot(mounts[1])
        want, got = map(comparable, before, after)
        wrong = {key: (before[0].get(key), want.get(key), got.get(key)) for key in want | got
                 if want.get(key) != got.get(key)}
        if wrong or not same_result(expected, actual, before[0]):
            print(f"seed {seed}, step {step}: {call[0].__name__}{call[1:]} as {user}: ext4 {expected}, mount {actual}; "
                  f"(before, ext4, mount): {wrong}")
            return False
        outcomes[expected if isinstance(expected, str) else call[0].__name__] += 1
        before = after
    return True


def main():
    local, mount_a, mount_b, rounds, first = (sys.argv[1:] + ["0"])[:5]
    outcomes = collections.Counter()
    passed = [run_round(seed, f"{local}/{seed}", [f"{mount_a}/{seed}", f"{mount_b}/{seed}"], outcomes)
              for seed in range(int(first), int(first) + int(rounds))]
    print(dict(outcomes))
    missing = ({call[0].__name__ for call in candidates(random.Random(0))} | {"EPERM", "EACCES"}) - set(outcomes)
    if missing or not all(passed):
        sys.exit(f"{passed.count(False)} rounds differ from ext4; outcomes never seen: {sorted(missing)}")


if __name__ == "__main__":
    main()
