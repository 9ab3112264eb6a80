"""Checks that need an SMB client with open files. usage: smb_client.py FUNCTION ARGUMENT..."""
import fcntl
import json
import os
import subprocess
import sys
from pathlib import Path

from samba import NTSTATUSError, credentials, ntstatus
from samba.dcerpc import security
from samba.samba3 import libsmb_samba_internal as libsmb, param

OPEN_OR_CREATE, SHARE_ALL, BATCH_OPLOCK = 3, 7, 6
READS_FOR_A_LEASE = 16


def connect(address):
    settings = param.get_context()
    settings.load(os.devnull)
    user = credentials.Credentials()
    user.guess(settings)
    user.parse_string("smbtest%secret")
    user.set_kerberos_state(credentials.DONT_USE_KERBEROS)
    return libsmb.Conn(address, "office", settings, user)


def open_file(client, name, sharing=SHARE_ALL):
    return client.create(name, CreateFlags=BATCH_OPLOCK, ShareAccess=sharing, CreateDisposition=OPEN_OR_CREATE,
                         DesiredAccess=security.SEC_FILE_READ_DATA | security.SEC_FILE_WRITE_DATA)


def fails_with(status, function, *arguments):
    try:
        function(*arguments)
    except NTSTATUSError as error:
        return error.args[0] == status
    return False


def commit_index(cluster):
    status = json.loads(subprocess.check_output([os.environ["QFS"], "status", "--json", "-C", cluster]))
    return status["members"][0]["commit"]


def check_next_read(client, path):
    client.savefile(path.name, b"first")
    assert path.read_bytes() == b"first"
    handle = open_file(client, path.name)
    # This client has no cache, but others cache whenever they get an oplock.
    assert " NONE " in subprocess.check_output(["smbstatus", "--locks"], text=True)
    for contents in (b"other", b"a longer text", b"short"):
        path.write_bytes(contents)
        assert client.read(handle, 0, len(contents)) == contents
    with path.open("r+") as other:
        fcntl.lockf(other, fcntl.LOCK_EX)
        assert fails_with(ntstatus.NT_STATUS_FILE_LOCK_CONFLICT, client.read, handle, 0, 5)
    assert client.read(handle, 0, 5) == b"short"


def check_cost_of_reads(client, directory, cluster):
    names = [f"read-{number}" for number in range(100)]
    for name in names:
        (directory / name).write_bytes(b"data")
        (directory / name).chmod(0o666)
        # A lease also costs a log entry, so the mount must get it before the count begins.
        for _ in range(READS_FOR_A_LEASE):
            (directory / name).read_bytes()
    handles = [open_file(client, name) for name in names]
    before = commit_index(cluster)
    for handle in handles:
        assert client.read(handle, 0, 4) == b"data"
    entries = commit_index(cluster) - before
    assert entries < len(names) / 2, f"{len(names)} reads made {entries} log entries"


def check_macos_streams(client):
    client.savefile("picture", b"data")
    for stream, contents in (("com.apple.quarantine", b"0081"), ("AFP_Resource", os.urandom(200_000))):
        client.savefile(f"picture:{stream}", contents)
        assert client.loadfile(f"picture:{stream}") == contents


def one_server(own_mount, other_mount, cluster):
    client = connect("127.0.0.1")
    check_next_read(client, Path(other_mount, "shared"))
    check_macos_streams(client)
    check_cost_of_reads(client, Path(own_mount), cluster)


def two_servers(*addresses):
    first, second = map(connect, addresses)
    handle = open_file(first, "document", sharing=0)
    assert fails_with(ntstatus.NT_STATUS_SHARING_VIOLATION, open_file, second, "document")
    first.close(handle)
    writer, reader = open_file(first, "document"), open_file(second, "document")
    for contents in (b"draft", b"final version"):
        first.write(writer, contents, 0)
        assert second.read(reader, 0, len(contents)) == contents


globals()[sys.argv[1]](*sys.argv[2:])
