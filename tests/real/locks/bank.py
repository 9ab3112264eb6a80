"""bank.py A B LEADER_PID: SQLite transactions from two mounts, with a killed writer and a killed leader."""
import multiprocessing
import os
import signal
import sqlite3
import sys

from deadlines import scaled
from process import expect

ACCOUNTS, TRANSFERS = 40, 100 if os.environ.get("TIER") == "long" else 6
a, b = sys.argv[1:3]
context = multiprocessing.get_context("fork")


def connect(mount, mode):
    db = sqlite3.connect(f"{mount}/{mode}.db", timeout=scaled(120), isolation_level=None)
    expect(db.execute(f"pragma journal_mode={mode}").fetchone(), (mode,))
    return db


def create(mount, mode):
    db = connect(mount, mode)
    db.executescript("create table account (id primary key, balance, padding); create table log (pid, n); begin")
    db.executemany("insert into account values (?, 0, zeroblob(3000))", [(i,) for i in range(ACCOUNTS)])
    db.execute("commit")
    db.close()


def transfer(mount, mode, victim=None):
    db = connect(mount, mode)
    for n in range(TRANSFERS):
        db.execute("begin immediate")
        db.execute("update account set balance = balance - 1 where id = ?", (n % ACCOUNTS,))
        if victim and n == TRANSFERS // 2:
            os.kill(victim, signal.SIGKILL)
        db.execute("update account set balance = balance + 1 where id = ?", (os.getpid() % ACCOUNTS,))
        db.execute("insert into log values (?, ?)", (os.getpid(), n))
        db.execute("commit")
        expect(db.execute("select sum(balance) from account").fetchall(), [(0,)])
    db.close()


def die_with_hot_journal(mount, mode):
    db = connect(mount, mode)
    db.executescript("pragma cache_size=2; begin immediate; update account set balance = balance + 1000")
    os.kill(os.getpid(), signal.SIGKILL)


def audit(mount, mode, transfers):
    db = connect(mount, mode)
    expect(db.execute("pragma integrity_check").fetchall(), [("ok",)])
    expect(db.execute("select sum(balance), (select count(*) from log) from account").fetchall(), [(0, transfers)])
    db.close()


def run(function, *argument_lists, exitcode=0):
    children = [context.Process(target=function, args=args, daemon=True) for args in argument_lists]
    for child in children:
        child.start()
    for child in children:
        child.join()
        expect(child.exitcode, exitcode)


for journal, leader in ("delete", int(sys.argv[3])), ("truncate", None), ("persist", None):
    print("--- journal mode", journal, flush=True)
    create(a, journal)
    run(die_with_hot_journal, (a, journal), exitcode=-signal.SIGKILL)
    assert os.path.getsize(f"{b}/{journal}.db-journal") > 0
    audit(b, journal, 0)
    run(transfer, (a, journal, leader), (b, journal), (a, journal), (b, journal))
    run(audit, (a, journal, 4 * TRANSFERS), (b, journal, 4 * TRANSFERS))

print("--- WAL mode on one mount", flush=True)
create(a, "wal")
run(transfer, *[(a, "wal")] * 3)
audit(b, "wal", 3 * TRANSFERS)
