"""mapped_libraries.py tdb|berkeley DIRECTORY list, or ... add PREFIX STOP

Adds keys until the file STOP exists. Both commands print the keys."""
import contextlib
import fcntl
import itertools
import os
import sys
import time

import tdb
from bsddb3 import db as berkeley

library, directory, command, *arguments = sys.argv[1:]
VALUE = b"value" * 20


@contextlib.contextmanager
def turn():
    """tdb takes its own locks. Berkeley DB has only mutexes in its mapped regions."""
    if library == "tdb":
        yield
        return
    with open(f"{directory}/lock", "a") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        yield


with turn():
    if library == "tdb":
        database = tdb.open(f"{directory}/db", flags=os.O_RDWR | os.O_CREAT)
    else:
        environment = berkeley.DBEnv()
        environment.open(directory, berkeley.DB_CREATE | berkeley.DB_INIT_MPOOL | berkeley.DB_INIT_CDB)
        database = berkeley.DB(environment)
        database.open("db", dbtype=berkeley.DB_BTREE, flags=berkeley.DB_CREATE)
if command == "list":
    with turn():
        for key in database.keys():
            assert database[key] == VALUE
            print(key.decode())
else:
    prefix, stop = arguments
    for number in itertools.takewhile(lambda _: not os.path.exists(stop), itertools.count()):
        with turn():
            database[f"{prefix}{number}".encode()] = VALUE
        print(f"{prefix}{number}", flush=True)
        time.sleep(0.01)
with turn():
    database.close()
    if library != "tdb":
        environment.close()
