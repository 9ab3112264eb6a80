"""With -o inotify, programs get events for the changes of another mount, and nothing else changes for them."""
import concurrent.futures
import contextlib
import ctypes
import errno
import json
import mmap
import os
import re
import select
import shutil
import signal
import struct
import subprocess
import threading
import time
import unittest
from pathlib import Path

from deadlines import scaled
from served import CLUSTER, OTHER, QFS, WORK, WRITEBACK, Served, frozen_nodes, is_running, wait_until

NAMES = {0x2: "MODIFY", 0x4: "ATTRIB", 0x8: "CLOSE_WRITE", 0x40: "MOVED_FROM", 0x80: "MOVED_TO", 0x100: "CREATE",
         0x200: "DELETE", 0x400: "DELETE_SELF", 0x800: "MOVE_SELF"}
IN_ISDIR = 0x40000000
CAN_PRUNE = tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) >= (6, 18)
libc = ctypes.CDLL(None, use_errno=True)


class Watcher:
    """Reports events as "KIND path", where the path of a directory entry ends with a slash."""

    def __init__(self, top, *paths):
        self.top, self.fd, self.paths, self.pending, self.cookies = top, libc.inotify_init1(os.O_CLOEXEC), {}, [], []
        for path in paths:
            watch = libc.inotify_add_watch(self.fd, bytes(top / path), sum(NAMES))
            assert watch >= 0, os.strerror(ctypes.get_errno())
            self.paths[watch] = path

    def next(self):
        while not self.pending:
            assert select.select([self.fd], [], [], 60)[0], "no event has arrived"
            data = os.read(self.fd, 65536)
            while data:
                watch, mask, cookie, length = struct.unpack_from("iIII", data)
                name, data = os.fsdecode(data[16:16 + length].rstrip(b"\0")), data[16 + length:]
                path = os.path.normpath(os.path.join(self.paths[watch], name))
                slash = "/" if mask & IN_ISDIR and name else ""
                self.pending += [f"{text} {path}{slash}" for bit, text in NAMES.items() if mask & bit]
                self.cookies += [cookie] if cookie else []
        return self.pending.pop(0)

    def until(self, last):
        """Returns the events up to this one, without immediate repetitions."""
        events = []
        while last not in events[-1:]:
            event = self.next()
            events += [event] if event not in events[-1:] else []
        return events


class Watched(Served):
    def mount(self, options="inotify"):
        super().mount(options)

    def watch(self, *paths):
        watcher = Watcher(self.top, *paths or ["."])
        self.addCleanup(os.close, watcher.fd)
        return watcher

    def prepare(self, script):
        """Makes files whose events have passed when this returns."""
        watcher = self.watch()
        self.remote(f"{script} && touch prepared && sync .")
        watcher.until("CLOSE_WRITE prepared")

    def remote(self, script):
        subprocess.check_call(["sh", "-ec", script], cwd=self.other)

    def kv(self, *arguments, **options):
        subprocess.run([QFS, "kv", "-C", CLUSTER, *arguments], check=True, stdout=subprocess.DEVNULL, **options)

    def expect(self, watcher, script, *events):
        self.remote(script)
        self.assertEqual(watcher.until(events[-1]), list(events))

    def assert_quiet(self, watcher):
        self.expect(watcher, "mkdir quiet", "CREATE quiet/")
        self.expect(watcher, "rmdir quiet", "DELETE quiet/")


class Events(Watched):
    def test_each_kind(self):
        self.prepare("mkdir sub unwatched && echo x >unwatched/in")
        w = self.watch(".", "sub")
        self.expect(w, "echo one >f", "CREATE f", "MODIFY f", "CLOSE_WRITE f")
        self.expect(w, "chmod 600 f", "ATTRIB f")
        self.expect(w, "setfattr -n user.a -v b f", "ATTRIB f")
        self.expect(w, "mv f sub/g", "MOVED_FROM f", "MOVED_TO sub/g")
        self.assertEqual(w.cookies, [w.cookies[0]] * 2)
        self.assertEqual((self.top / "sub/g").read_text(), "one\n")
        self.expect(w, "echo two >>sub/g", "MODIFY sub/g", "CLOSE_WRITE sub/g")
        self.assertEqual((self.top / "sub/g").read_text(), "one\ntwo\n")
        self.expect(w, "ln sub/g h && ln -s h s", "CREATE h", "CREATE s")
        self.expect(w, "rm h s sub/g", "DELETE h", "DELETE s", "DELETE sub/g")
        self.expect(w, "mv unwatched/in in", "MOVED_TO in")
        self.expect(w, "mv in unwatched/out", "MOVED_FROM in")
        self.expect(w, "mv sub dir", "MOVED_FROM sub/", "MOVED_TO dir/", "MOVE_SELF sub")
        self.remote("rmdir dir")
        self.assertCountEqual([w.next(), w.next()], ["DELETE_SELF sub", "DELETE dir/"])
        self.assert_quiet(w)
        self.assertEqual((self.stat("inotify_missed"), self.stat("inotify_gaps")), (0, 0))

    def test_a_local_change_is_reported_once(self):
        w = self.watch()
        (self.top / "f").write_text("x")
        subprocess.check_call(["sync", self.top])
        self.assertEqual(w.until("CLOSE_WRITE f"), ["CREATE f", "MODIFY f", "CLOSE_WRITE f"])
        self.assert_quiet(w)

    def test_keys(self):
        w = self.watch()
        self.kv("put", f"{self.name}/k", "value")
        self.assertEqual(w.until("CLOSE_WRITE k"), ["CREATE k", "MODIFY k", "CLOSE_WRITE k"])
        self.kv("put", f"{self.name}/a/b/k", "value")
        self.assertEqual(w.next(), "CREATE a/")
        deep = self.watch("a/b")
        self.kv("delete", f"{self.name}/a/b/k")
        self.assertEqual(deep.until("DELETE_SELF a/b")[-2:], ["DELETE a/b/k", "DELETE_SELF a/b"])
        self.assertEqual(w.next(), "DELETE a/")

    def test_a_directory_whose_entry_the_kernel_has_dropped(self):
        """A remount drops the unused entries, as memory pressure does."""
        self.prepare("mkdir -p a/b/c")
        w = self.watch("a/b/c")
        subprocess.check_call(["mount", "-i", "--options-mode=ignore", "-o", "remount", self.top])
        self.expect(w, "mkdir a/b/c/new", "CREATE a/b/c/new/")

    def test_a_watched_file(self):
        self.prepare("echo old >f")
        w = self.watch("f")
        self.expect(w, "echo more >>f", "MODIFY f", "CLOSE_WRITE f")
        self.expect(w, "echo new >tmp && mv tmp f", "ATTRIB f", "DELETE_SELF f")

    def test_close_write_waits_for_the_close(self):
        """The second file's writer dies, and the pause that stands in for its close must not close the first file."""
        self.prepare("true")
        self.remount("inotify")     # Without a subscriber, the store forgets that the writer sends close hints.
        w = self.watch()
        mount = WORK / f"{self.name}.writer"
        mount.mkdir()
        self.addCleanup(subprocess.call, ["umount", "-q", "-f", "-l", mount])
        subprocess.check_call([QFS, "mount", "--pidfile", f"{mount}.pid", f"{CLUSTER}:/{self.name}", mount])
        with open(self.other / "slow", "wb", buffering=0) as slow:
            slow.write(b"half")
            dying = os.open(mount / "orphan", os.O_WRONLY | os.O_CREAT)
            os.write(dying, b"x")
            os.kill(int((WORK / f"{mount.name}.pid").read_text()), signal.SIGUSR2)
            self.assertNotIn("CLOSE_WRITE slow", w.until("CLOSE_WRITE orphan"))
            with contextlib.suppress(OSError):
                os.close(dying)
        self.assertEqual(w.next(), "CLOSE_WRITE slow")

    def test_nothing_from_outside(self):
        self.prepare("mkdir leaves")
        w = self.watch(".", "leaves")
        outside = f"../{self.name}.outside"
        self.expect(w, f"mkdir {outside} && touch {outside}/secret && mv {outside}/secret in", "MOVED_TO in")
        self.remote(f"mv leaves {outside} && touch {outside}/leaves/secret && mkdir end")
        self.assertEqual([event for event in w.until("CREATE end/") if "secret" in event], [])


class Writers(Watched):
    def test_a_close_keeps_the_name_that_the_file_had(self):
        self.prepare("true")
        w, expected = self.watch(), []
        for i in range(60):
            (self.other / f"part{i}").write_text("scan")
            time.sleep(i % 20 / 1000)  # This varies how far the close hint has got.
            os.rename(self.other / f"part{i}", self.other / f"doc{i}")
            expected += [f"CLOSE_WRITE part{i}", f"MOVED_TO doc{i}"]
        with open(self.other / "open", "w"):
            os.rename(self.other / "open", self.other / "last")
        events = [event for event in w.until("CLOSE_WRITE last") if event.startswith(("CLOSE_WRITE", "MOVED_TO"))]
        self.assertEqual(events, [*expected, "MOVED_TO last", "CLOSE_WRITE last"])

    def test_a_close_survives_a_refused_rename(self):
        subprocess.check_call([QFS, "volume", "create", "-C", CLUSTER, f"{self.name}/volume"])
        self.prepare("true")
        w = self.watch()
        (self.other / "f").write_text("x")
        self.assert_fails(errno.EXDEV, os.rename, self.other / "f", self.other / "volume/f")
        self.assertEqual(w.until("CLOSE_WRITE f"), ["CREATE f", "MODIFY f", "CLOSE_WRITE f"])

    def test_a_volume_with_options(self):
        w = self.watch()
        subprocess.check_call([QFS, "volume", "create", "-C", CLUSTER, "--no-snapshots", f"{self.name}/volume"])
        self.expect(w, "mkdir end", "CREATE volume/", "CREATE end/")

    @unittest.skipUnless(WRITEBACK, "it needs an exclusive lease")
    def test_a_replay_leaves_the_writer_its_lease(self):
        def synchronous_changes(prefix):
            before = json.loads(os.getxattr(OTHER, "system.quorumfs.stats"))["synchronous_changes"]
            for i in range(20):
                (self.other / f"d/{prefix}.{i}").mkdir()
                w.until(f"CREATE d/{prefix}.{i}/")
            return json.loads(os.getxattr(OTHER, "system.quorumfs.stats"))["synchronous_changes"] - before

        self.prepare("mkdir d")
        w = self.watch("d")
        wait_until(lambda: synchronous_changes(time.monotonic_ns()) == 0)
        self.crash()  # The successor does not know which names the kernel holds.
        wait_until(lambda: synchronous_changes(time.monotonic_ns()) == 0)


class FoundFirst(Watched):
    """A local program looks a name up before its change is replayed."""

    def test_unused_names_get_exact_events(self):
        """A program that the scheduler stops inside stat() is using the name. Such a round must count as weakened."""
        for turn in range(10):
            weakened = self.stat("inotify_weakened")
            events, expected = self.rename_and_examine(f"t{turn}")
            if events == expected:
                return
            self.assertGreater(self.stat("inotify_weakened"), weakened)
        self.assertEqual(events, expected)

    def rename_and_examine(self, top):
        self.prepare(f"mkdir -p {top}/sub && for i in $(seq 0 9); do mkdir {top}/d$i; touch {top}/f$i; done")
        w, expected = self.watch(top, f"{top}/sub"), []
        for i in range(10):
            for old, new in (f"{top}/d{i}/", f"{top}/sub/d{i}/"), (f"{top}/f{i}", f"{top}/g{i}"):
                os.rename(self.other / old, self.other / new)
                os.stat(self.top / new)
                expected += [f"MOVED_FROM {old}", f"MOVED_TO {new}"]
            (self.other / f"{top}/d{i}").mkdir()
            os.stat(self.top / f"{top}/d{i}")
            expected += [f"CREATE {top}/d{i}/"]
        self.remote(f"mkdir {top}/end")
        return w.until(f"CREATE {top}/end/")[:-1], expected

    def check_postponed(self, make, use):
        """`use` is a context that holds the new name and checks it. A round counts if it has preceded the replay."""
        slash = "/" if make == "mkdir" else ""
        for i in range(40):
            old, new = f"old{i}", f"new name{i}"
            self.prepare(f"{make} {old}")
            w, weakened = self.watch(), self.stat("inotify_weakened")
            for _ in range(20 * i):  # A backlog gives the program a head start.
                os.mkdir(self.other / "backlog")
                os.rmdir(self.other / "backlog")
            os.rename(self.other / old, self.other / new)
            with use(self.top / new):
                self.remote(f"mkdir end{i}")
                events = w.until(f"CREATE end{i}/")
            pair = [f"MOVED_FROM {old}{slash}", f"MOVED_TO {new}{slash}"]
            if pair[1] not in events:
                self.assertNotIn(pair[0], events)
                self.assertIn(f"ATTRIB {new}{slash}", events)
                self.assertEqual(w.until(pair[1]), pair)
                self.assertEqual((self.stat("inotify_weakened"), self.stat("inotify_missed")), (weakened + 1, 0))
                return
        self.fail("no rename was postponed")

    @contextlib.contextmanager
    def opened(self, path, flags=os.O_RDONLY):
        fd = os.open(path, flags)
        yield
        self.assertEqual(os.readlink(f"/proc/self/fd/{fd}"), str(path))
        os.close(fd)

    def test_an_open_file(self):
        self.check_postponed("touch", self.opened)

    def test_a_path_descriptor(self):
        self.check_postponed("touch", lambda path: self.opened(path, os.O_PATH))

    def test_a_working_directory(self):
        self.check_postponed("mkdir", contextlib.chdir)

    def test_an_open_directory_follows_to_another_parent(self):
        """strace holds the replay of the rename back until the lookup has ended."""
        self.prepare("mkdir -p new/job done")
        w, trace = self.watch("new", "done"), WORK / "renames"
        fd = os.open(self.top / "new/job", os.O_RDONLY)
        trace.touch()
        tracer = self.start("strace", "-f", "-o", trace, "-e", "inject=/^renameat:delay_enter=600s", "-p",
                            str(self.pid()))
        wait_until(trace.read_text)
        self.remote("mv new/job done")
        wait_until(lambda: "renameat" in trace.read_text())
        self.assertEqual(os.readlink(f"/proc/self/fd/{fd}"), str(self.top / "new/job"))
        os.listdir(self.top / "done/job")
        tracer.kill()
        w.until("ATTRIB done/job/")
        self.assertEqual(os.readlink(f"/proc/self/fd/{fd}"), str(self.top / "done/job"))
        os.close(fd)
        self.assertEqual(w.until("MOVED_TO done/job/"), ["MOVED_FROM new/job/", "MOVED_TO done/job/"])

    def test_mounts_do_not_affect_namesakes(self):
        projects = [f"project{i}" for i in range(10)]
        self.prepare(f"mkdir -p volumes/data container/data {' '.join(projects)}")
        subprocess.check_call(["mount", "--bind", self.top / "volumes/data", self.top / "container/data"])
        self.addCleanup(subprocess.check_call, ["umount", self.top / "container/data"])
        watcher = self.watch(*projects)
        for project in projects:
            (self.other / project / "data").mkdir()
            (self.top / project / "data").stat()
            watcher.until(f"CREATE {project}/data/")

    def test_a_mount_in_another_namespace(self):
        program = ("import ctypes\n"
                   "libc = ctypes.CDLL(None)\n"
                   "while path := input('ready\\n').encode():\n"
                   "    print(libc.mount(b'none', path, b'tmpfs', 0, None))\n"
                   "    input()\n"
                   "    print(libc.umount(path))\n")
        child = self.start("unshare", "--mount", "/usr/bin/python3", "-uc", program, stdin=subprocess.PIPE,
                           stdout=subprocess.PIPE, text=True)
        self.addCleanup(child.communicate, "\n")
        self.assertEqual(child.stdout.readline(), "ready\n")

        @contextlib.contextmanager
        def mounted(path):
            print(path, file=child.stdin, flush=True)
            self.assertEqual(child.stdout.readline(), "0\n")
            yield
            print(file=child.stdin, flush=True)
            self.assertEqual(child.stdout.readline() + child.stdout.readline(), "0\nready\n")

        self.check_postponed("mkdir", mounted)


class Continuity(Watched):
    def test_leader_change_crash_and_upgrade(self):
        def change_leader():
            for node in "1", "2":
                subprocess.check_call([QFS, "transfer", "-C", CLUSTER, node], stdout=subprocess.DEVNULL)

        self.prepare("mkdir -p a/b && touch a/b/open")
        w = self.watch("a/b")
        fd = self.open("a/b/open", os.O_RDONLY)
        for i, event in enumerate((change_leader, self.kill, lambda: self.upgrade().check_returncode(), self.kill)):
            event()
            self.remote(f"mkdir a/b/{i}")
            self.assertLessEqual(set(w.until(f"CREATE a/b/{i}/")), {f"CREATE a/b/{i - 1}/", f"CREATE a/b/{i}/"})
        self.expect(w, "echo x >>a/b/open", "MODIFY a/b/open", "CLOSE_WRITE a/b/open")
        self.assertEqual(os.readlink(f"/proc/self/fd/{fd}"), str(self.top / "a/b/open"))
        self.assertEqual((self.stat("restarts"), self.stat("inotify_gaps")), (2, 0))

    @unittest.skipUnless(os.environ.get("TIER") == "long" and not WRITEBACK, "it needs many outages and no cache")
    def test_an_outage_during_a_replay_keeps_the_timeout_of_a_soft_mount(self):
        """The helper holds the lock of the file while it replays a change, and lseek waits for that lock."""
        self.prepare("touch f")
        self.remount("inotify,soft,timeout=1s,cache=0")
        w, fd = self.watch(), self.open("f", os.O_RDONLY)
        writer = self.start("sh", "-c", "while :; do echo; done >>f", cwd=self.other)
        for i in range(25):
            count = self.stat("inotify_events")
            wait_until(lambda count=count: self.stat("inotify_events") > count)
            time.sleep(i / 1000)  # This varies the moment of the outage.
            with frozen_nodes(15) as thawed:
                with contextlib.suppress(TimeoutError):  # The nodes may reply before they stop.
                    os.lseek(fd, 0, os.SEEK_END)
                self.assertFalse(thawed.is_set())
        writer.kill()
        self.remote("mkdir end")
        w.until("CREATE end/")
        self.assertEqual((self.stat("inotify_missed"), self.stat("inotify_gaps")), (0, 0))

    def test_a_gap_is_signalled(self):
        """Writes to a file with many long names overflow the nodes' ring while the mount is stopped."""
        self.prepare("mkdir sub")
        names = [OTHER / f"{self.name}.{i}".ljust(255, "-") for i in range(32)]
        names[0].touch()
        for name in names[1:]:
            os.link(names[0], name)
        w, pid = self.watch("sub"), self.pid()
        with open(names[0], "wb", buffering=0) as file:
            os.kill(pid, signal.SIGSTOP)
            try:
                for _ in range(1800):
                    file.write(b"x")
                    os.fsync(file.fileno())     # Each write gets a log entry of its own, also with write-back.
            finally:
                os.kill(pid, signal.SIGCONT)
        self.assertEqual(w.next(), "ATTRIB sub")
        self.assertEqual(self.stat("inotify_gaps"), 1)
        self.expect(w, "mkdir sub/after", "CREATE sub/after/")

    def test_crashes_and_an_unmount_during_replays_change_nothing(self):
        """A replayed removal that reached the store would delete a name that the writer has just created again."""
        self.watch()
        script = "until [ -e ../$0.stop ]; do mkdir d; mv d e; test -d e; rmdir e; : >f; mv f g; rm g; done"
        writer = self.start("sh", "-ec", script, self.name, cwd=self.other)
        for event in self.crash, lambda: self.upgrade().check_returncode(), self.crash, self.crash:
            count = self.stat("inotify_events")
            wait_until(lambda: self.stat("inotify_events") > count + 20)
            event()
        pid = self.pid()
        subprocess.check_call(["umount", self.top])
        wait_until(lambda: not is_running(pid))
        (OTHER / f"{self.name}.stop").touch()
        self.assertEqual((writer.wait(), os.listdir(self.other)), (0, []))


class Transparency(Watched):
    def test_names_that_the_kernel_holds_stay_valid(self):
        """The mount is asked for each name as soon as it exists, so many lookups precede the replay."""
        w = self.watch()
        for i in range(30):
            (self.other / f"d{i}").mkdir()
            (self.other / f"f{i}").write_text("x")
            for name in f"d{i}", f"f{i}":
                fd = self.open(name, os.O_RDONLY)
                self.addCleanup(lambda fd=fd, name=name: self.assertEqual(os.readlink(f"/proc/self/fd/{fd}"),
                                                                          str(self.top / name)))
        self.remote("mkdir end")
        self.assertLessEqual({f"{kind}{i}" for kind in "df" for i in range(30)},
                             {event.split()[1].rstrip("/") for event in w.until("CREATE end/")})

    def test_readers_see_no_stand_in(self):
        self.prepare("echo 0 >f")
        self.watch()
        stop = threading.Event()

        def replace():
            while not stop.is_set():
                (self.other / "tmp").write_text("1\n")
                os.rename(self.other / "tmp", self.other / "f")

        writer = threading.Thread(target=replace)
        writer.start()
        try:
            deadline, count = time.monotonic() + scaled(60), self.stat("inotify_events")
            while self.stat("inotify_events") < count + 300:
                self.assertLess(time.monotonic(), deadline)
                self.assertEqual((os.stat(self.top / "f").st_size, len((self.top / "f").read_text())), (2, 2))
                self.assertLessEqual(set(os.listdir(self.top)), {"f", "tmp", "prepared"})
        finally:
            stop.set()
            writer.join()

    def test_a_growing_file_can_be_mapped(self):
        """The helper has the lowest priority on a busy machine, so the kernel applies its replies late."""
        reader = ("import mmap, os, sys, time\n"
                  "fd = os.open(sys.argv[1], os.O_RDONLY)\n"
                  "while True:\n"
                  "    with mmap.mmap(fd, os.fstat(fd).st_size, prot=mmap.PROT_READ) as pages:\n"
                  "        for _ in range(5):\n"
                  "            assert pages[-1] == ord('x')\n"
                  "            time.sleep(0.001)\n")
        self.prepare("printf x >f")
        opener = "import sys\nwhile True: open(sys.argv[1]).close()"
        pid = self.pid()
        children = [self.start("/usr/bin/python3", "-c", program, self.top / "f") for program in (reader, opener)]
        self.start("sh", "-c", "while :; do :; done")
        count, deadline = self.stat("inotify_events"), time.monotonic() + 10
        with open(self.other / "f", "ab", buffering=0) as file:
            while time.monotonic() < deadline or self.stat("inotify_events") == count:
                for thread in set(map(int, os.listdir(f"/proc/{pid}/task"))) - {pid}:
                    os.sched_setscheduler(thread, os.SCHED_IDLE, os.sched_param(0))
                for _ in range(20):
                    file.write(b"x" * 4096)
                self.assertEqual([child.poll() for child in children], [None, None])

    def test_stores_to_a_mapping_survive(self):
        """A replayed change of the size makes the kernel write the dirty pages from the helper's thread."""
        pages = 30
        self.prepare(f"truncate -s {4096 * (pages + 1)} f")
        w = self.watch()
        with mmap.mmap(self.open("f"), 4096 * pages) as view, open(self.other / "f", "ab", buffering=0) as other:
            for page in range(pages):
                view[4096 * page] = 1
                other.write(b"x")
                w.until("MODIFY f")
            view.flush()
        self.assertEqual((self.other / "f").read_bytes()[:4096 * pages:4096], b"\1" * pages)

    @unittest.skipUnless(CAN_PRUNE, "this kernel can drop an entry only by its name")
    def test_the_eviction_of_a_removed_file_spares_its_successor(self):
        """strace holds the notification back until the name belongs to a new file."""
        def remove_cached(name):
            self.remote(f"touch {name} && sync .")
            os.stat(self.top / name)
            self.remote(f"rm {name} && sync .")
            subprocess.check_call("touch own && sync . && rm own", shell=True, cwd=self.top)  # This starts a round.

        def notifiers():
            return set(os.listdir(f"/proc/{self.pid()}/task")) - others

        self.remount("rw")
        others, trace = set(os.listdir(f"/proc/{self.pid()}/task")), WORK / "evictions"
        remove_cached("first")
        wait_until(lambda: len(notifiers()) > 1)  # The first busy thread starts a spare one.
        threads = notifiers()
        trace.touch()
        tracer = self.start("strace", "-o", trace, "-e", "inject=writev:delay_enter=600s", "-p", ",".join(threads))
        wait_until(lambda: all(thread in trace.read_text() for thread in threads))
        remove_cached("f")
        wait_until(lambda: "writev" in trace.read_text())
        fd = self.open("f", os.O_CREAT | os.O_EXCL | os.O_WRONLY)
        tracer.kill()
        tracer.wait()
        wait_until(lambda: all("State:\tS" in Path(f"/proc/{thread}/status").read_text() for thread in threads))
        self.assertEqual(os.readlink(f"/proc/self/fd/{fd}"), str(self.top / "f"))

    def test_a_lock_file_that_two_mounts_take_in_turn_keeps_its_name(self):
        def take_turns(top):
            for _ in range(150):
                fd = None
                while fd is None:
                    time.sleep(0.003)
                    with contextlib.suppress(FileExistsError):
                        fd = os.open(top / "index.lock", os.O_CREAT | os.O_EXCL | os.O_WRONLY)
                os.write(fd, b"x")
                time.sleep(0.005)
                yield os.path.basename(os.readlink(f"/proc/self/fd/{fd}"))
                os.close(fd)
                os.rename(top / "index.lock", top / "index")

        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            self.assertEqual(list(pool.map(set, map(take_turns, (self.top, self.other)))), [{"index.lock"}] * 2)
        self.assertGreater(self.stat("inotify_events"), 0)

    def test_a_new_program_runs_at_once(self):
        self.watch()
        for i in range(30):
            shutil.copy("/bin/true", self.other / f"true{i}")
            for _ in range(3):
                subprocess.check_call([self.top / f"true{i}"])

    def test_a_read_only_mount_is_refused(self):
        result = subprocess.run([QFS, "mount", "-o", "inotify,ro", CLUSTER, self.top], capture_output=True, text=True)
        self.assertEqual(result.returncode, 2)
        self.assertIn("read-only bind mount", result.stderr)


class Programs(Watched):
    def lines(self, *command, **options):
        child = self.start(*command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)
        self.addCleanup(child.stdout.close)
        return child, (line.strip() for line in child.stdout)

    def test_inotifywait(self):
        self.prepare("mkdir -p a/b")
        _, lines = self.lines("inotifywait", "-mr", "-e", "close_write", "--format", "%w%f", self.top)
        self.assertIn("Watches established.", lines)
        self.remote("echo x >a/b/f")
        self.assertEqual(next(lines), f"{self.top}/a/b/f")

    def test_watchdog(self):
        program = ("import sys, watchdog.events, watchdog.observers\n"
                   "class Handler(watchdog.events.FileSystemEventHandler):\n"
                   "    def on_moved(self, event): print(event.src_path, event.dest_path, flush=True)\n"
                   "observer = watchdog.observers.Observer()\n"
                   "observer.schedule(Handler(), sys.argv[1], recursive=True)\n"
                   "observer.start(); print('ready', flush=True); observer.join()\n")
        self.prepare("mkdir a b && touch a/f")
        _, lines = self.lines("/usr/bin/python3", "-c", program, self.top)
        self.assertEqual(next(lines), "ready")
        self.remote("mv a/f b/g")
        self.assertEqual(next(lines), f"{self.top}/a/f {self.top}/b/g")

    def test_entr(self):
        self.prepare("echo first >f")
        child, lines = self.lines("entr", "-n", "-a", "cat", self.top / "f", stdin=subprocess.PIPE)
        child.stdin.write(f"{self.top}/f\n")
        child.stdin.close()
        self.assertEqual(next(lines), "first")
        wait_until(lambda: subprocess.call(f"grep -qs 'inotify wd' /proc/{child.pid}/fdinfo/*", shell=True) == 0)
        self.remote("echo second >>f")
        self.assertIn("second", lines)
