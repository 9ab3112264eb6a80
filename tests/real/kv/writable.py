"""usage: writable.py LOG SOCKET_DIRECTORY...

Commits a row on each PostgreSQL server in turn, until it is killed. Each success appends the server's number and
timeline to LOG. Every promotion starts a higher timeline, so the timelines fall only if two servers are writable."""
import itertools
import sys
import time

import psycopg2

WRITE = """CREATE TABLE IF NOT EXISTS probes (at timestamptz);
           INSERT INTO probes VALUES (now()) RETURNING left(pg_walfile_name(pg_current_wal_lsn()), 8)"""


def main(log_path, *directories):
    connections = {}
    with open(log_path, "a", buffering=1) as log:
        for number, directory in itertools.cycle(enumerate(directories, 1)):
            time.sleep(0.05)
            try:
                if number not in connections or connections[number].closed:
                    connections[number] = psycopg2.connect(host=directory, dbname="postgres", connect_timeout=2,
                                                           options="-c log_min_messages=fatal")
                    connections[number].autocommit = True
                with connections[number].cursor() as cursor:
                    cursor.execute(WRITE)
                    print(number, int(cursor.fetchone()[0], 16), file=log)
            except psycopg2.Error:
                pass


main(*sys.argv[1:])
