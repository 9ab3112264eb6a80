"""SQLite in WAL mode shares an index through a mapping, so it works for the processes of one mount."""
import contextlib
import sqlite3

from harness import PATIENCE, ROUNDS, Case

ROWS = ROUNDS // 5


def connect(top):
    return contextlib.closing(sqlite3.connect(top / "db", timeout=PATIENCE, isolation_level=None))


class Wal(Case):
    def test_two_writers(self):
        def insert():
            with connect(self.a) as db:
                db.executescript("PRAGMA mmap_size = 10000000; PRAGMA wal_autocheckpoint = 20")
                for _ in range(ROWS):
                    db.execute("INSERT INTO t SELECT count(*), randomblob(900) FROM t")

        with connect(self.a) as db:
            self.assertEqual(db.execute("PRAGMA journal_mode = WAL").fetchall(), [("wal",)])
            db.execute("CREATE TABLE t (n UNIQUE, padding)")
        for writer in [self.start(insert), self.start(insert)]:
            self.join(writer)
        with connect(self.b) as db:
            self.assertEqual(db.execute("PRAGMA integrity_check").fetchall(), [("ok",)])
            self.assertEqual(db.execute("SELECT count(*) FROM t").fetchall(), [(2 * ROWS,)])
