"""misplace_entry.py HASH_LIBRARY NAME CHECKPOINT... moves the root's last entry into a directory that does not exist.

The image must fit into one page. Its digest and checksums are corrected; see docs/dev/FORMATS.md."""

import ctypes
import struct
import sys

PAGE, TAG = 4096, 8
hash64 = ctypes.CDLL(sys.argv[1]).hash64
hash64.restype = ctypes.c_uint64
hash64.argtypes = ctypes.c_uint64, ctypes.c_char_p, ctypes.c_size_t


def row_hash(key, value):
    return hash64(hash64(0, key, len(key)), value, len(value))


def correct_crc(old, new, start, end, crc_at):
    """A CRC is linear, so its change follows from the changed bits alone."""
    change = 0
    for at in range(start, end):
        change ^= old[at] ^ new[at]
        for _ in range(8):
            change = change >> 1 ^ (0x82F63B78 if change & 1 else 0)
    struct.pack_into("<I", new, crc_at, struct.unpack_from("<I", old, crc_at)[0] ^ change)


def misplace(old, name):
    key, wrong = b"e\x01\x01" + name, b"e\x01\x63" + name
    if key not in old:
        return old
    value = old.partition(key)[2][: old[old.index(key) - 1]]
    new = bytearray(old.replace(key, wrong))
    end = TAG
    while end < old.index(key):
        start = end + 8
        end = start + struct.unpack_from("<I", old, end)[0]
        if old.startswith(b"QFSS", start):
            digest = struct.unpack_from("<Q", old, end - 8)[0] - row_hash(key, value) + row_hash(wrong, value)
            struct.pack_into("<Q", new, end - 8, digest % 2**64)
        correct_crc(old, new, start, end, start - 4)
    correct_crc(old, new, 0, PAGE - 4, PAGE - 4)
    return new


for path in sys.argv[3:]:
    with open(path, "r+b") as file:
        file.seek(PAGE)
        page = misplace(file.read(PAGE), sys.argv[2].encode())
        file.seek(PAGE)
        file.write(page)
