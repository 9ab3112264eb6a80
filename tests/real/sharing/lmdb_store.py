"""LMDB writes with pwrite(2) and reads through a shared mapping, from several processes of one mount."""
import lmdb

from harness import ROUNDS, Case

ACCOUNTS = [b"%03d" % n for n in range(50)]
TRANSFERS = ROUNDS // 5


def add(txn, key, amount):
    txn.put(key, b"%300d" % (int(txn.get(key, b"0")) + amount))


class Lmdb(Case):
    def audit(self, top, **options):
        with lmdb.open(str(top), **options) as env, env.begin() as txn:
            self.assertEqual(sum(int(txn.get(key, b"0")) for key in ACCOUNTS), 0)
            return int(txn.get(b"count", b"0"))

    def run_transfers(self, **options):
        def transfer(stride):
            with lmdb.open(str(self.a), **options) as env:
                for n in range(TRANSFERS):
                    with env.begin(write=True) as txn:
                        add(txn, ACCOUNTS[n % len(ACCOUNTS)], n)
                        add(txn, ACCOUNTS[n * stride % len(ACCOUNTS)], -n)
                        add(txn, b"count", 1)

        def read_snapshot():
            if not held:
                held.append(lmdb.open(str(self.a), **options))
            with held[0].begin() as txn:
                self.assertEqual(sum(int(txn.get(key, b"0")) for key in ACCOUNTS), 0)

        held = []
        with self.meanwhile(read_snapshot):
            for writer in [self.start(transfer, 7), self.start(transfer, 11)]:
                self.join(writer)
        self.assertEqual(self.audit(self.b, **options), 2 * TRANSFERS)

    def test_default(self):
        self.run_transfers()

    def test_writemap(self):
        self.run_transfers(writemap=True)
