"""Backups of a cluster that is in use: writers, compaction, a leader change and readers that stop."""
import itertools
import json
import os
import signal
import subprocess
import threading
import unittest

from common import MIB, QFS, WORK, Case, describe, wait_until

ACCOUNTS = ["a/0", "z/1", "a/2", "z/3"]


class Live(Case):
    def status(self):
        return json.loads(self.q("status", "--json"))

    def leader_field(self, key):
        status = self.status()
        return next(member[key] for member in status["members"] if member["id"] == status["leader"])

    def blocked_backup(self, *options):
        """Starts a backup that has pinned its snapshot and waits for its pipe to be read."""
        process = subprocess.Popen([QFS, "backup", "--path", self.name, *options, "-"], stdout=subprocess.PIPE,
                                   stderr=subprocess.PIPE)
        self.enterContext(process)
        self.assertTrue(process.stdout.peek(1))
        return process

    def write_rounds(self, stop):
        """Writes each round's number to all accounts in order, so they never differ by more than one round."""
        for number in itertools.count(1):
            for name in ACCOUNTS:
                (self.tree / f"{name}.new").write_bytes(b"%08d" % number * 100)
                os.rename(self.tree / f"{name}.new", self.tree / name)
            self.finished_round = number
            if stop.wait(0.005):
                return

    def test_snapshot_with_writer_compaction_and_failover(self):
        for name in "amz":
            (self.tree / name).mkdir()
        # Three quarters of each segment become garbage, so compaction has to move the rest.
        with open(self.copy.with_suffix(".garbage"), "wb", buffering=0) as garbage:
            for n in range(400):
                (self.tree / f"m/{n}").write_bytes(os.urandom(65536))
                garbage.write(bytes(3 * 65536))
        expected = describe(self.tree / "m")
        stop, self.finished_round = threading.Event(), 0
        writer = threading.Thread(target=self.write_rounds, args=[stop], daemon=True)
        writer.start()
        wait_until(lambda: self.finished_round > 3, "the writer runs")
        # Another pin keeps compaction from starting before the backup does.
        earlier = self.blocked_backup()
        os.truncate(garbage.name, 0)
        returned = self.finished_round
        backup = self.blocked_backup()
        for path in (self.tree / "m").iterdir():
            path.write_bytes(b"overwritten")
        pinned_by, compactions = self.finished_round + 1, self.leader_field("log_compactions")
        earlier.terminate()
        wait_until(lambda: self.leader_field("log_compactions") > compactions + 3, "compaction has run")
        os.kill(int((WORK / f"c/n{self.status()['leader']}/lock").read_text()), signal.SIGKILL)
        wait_until(lambda: self.finished_round > pinned_by + 3, "the writer has moved on")
        self.assertIsNone(backup.poll())
        archive = backup.stdout.read()
        self.assertEqual(backup.wait(), 0, backup.stderr.read())
        stop.set()
        writer.join()

        self.restore(input=archive)
        self.assertTrue(describe(self.copy / "m") == expected)
        rounds = [int((self.copy / name).read_bytes()[-8:]) for name in ACCOUNTS]
        self.assertEqual(rounds, sorted(rounds, reverse=True))
        self.assertTrue(returned <= rounds[-1] <= rounds[0] <= min(rounds[-1] + 1, pinned_by), rounds)

    def test_failed_backups_release_their_space(self):
        before = self.leader_field("log_live_bytes")
        (self.tree / "f").write_bytes(bytes(8 * MIB))
        backups = {"SIGTERM": self.blocked_backup(), "roken pipe": self.blocked_backup(),
                   "stalled": self.blocked_backup("--stall-timeout", "500ms")}
        self.q("kv", "put", f"{self.name}/f", "")
        self.assertGreaterEqual(self.leader_field("log_live_bytes"), before + 8 * MIB)
        self.assertRegex(self.q("status"), b"backups: [23] running")
        backups["SIGTERM"].terminate()
        backups["roken pipe"].stdout.close()
        for message, process in backups.items():
            self.assertEqual(process.wait(30), 1)
            self.assertIn(message, process.stderr.read().decode())
        wait_until(lambda: self.leader_field("log_live_bytes") <= before, "the space is free")
        wait_until(lambda: self.leader_field("backups") == 0, "no backup is listed")

    def test_a_whole_cluster_moves_to_an_empty_one(self):
        for n in range(7000):
            (self.tree / str(n)).write_text(str(n) * (n % 100))
        self.q("backup", self.archive)
        self.q("up", "--dir", WORK / "d", "--nodes", "1", "--no-mount")
        self.q("restore", "-C", WORK / "d", self.archive)
        self.assertEqual(self.q("kv", "list", "-C", WORK / "d"), self.q("kv", "list"))
        self.assertEqual(self.q("kv", "get", "-C", WORK / "d", f"{self.name}/6999"), b"6999" * 99)
        self.q("down", "--dir", WORK / "d")


unittest.main()
