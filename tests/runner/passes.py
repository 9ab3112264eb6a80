"""Remembers the passes of deterministic programs, so that an unchanged one need not run again.

A program is deterministic if each function that it imports only computes or prints. It can then read no file and no
clock, and start no thread or process, so its result depends only on what key_of() covers."""
import functools
import hashlib
import os
import re
import struct
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple, Optional

from . import TOP
from .execute import Run, Test

sys.path.append(os.path.join(TOP, "scripts"))
from lint_cache import Folder, digest_of, hash_of  # noqa: E402

# The timer and the signals of sim/report.c only end a run that has failed or hangs.
HARMLESS = re.compile(r"""
    __(asan|ubsan|sanitizer|cxa|ctype|stack_chk|gmon)_\w+ | _ITM_\w+ | __libc_start_main | __errno_location
  | __popcountdi2 | __u?(div|mod)ti3
  | _?(assert|cmocka)_\w+ | _fail | _skip | print_(error|message)
  | crc32_iscsi | (ec|gf|LZ4|utf8proc)_\w+ | EVP_(De|En)codeBlock
  | (__isoc\d\d_|__)? (
        (m|c|re)alloc | free | mallinfo2 | qsort(_r)? | bsearch | _?(set|long)jmp | ato(i|ll?) | sscanf
      | mem(r?chr|cmp|cpy|mem|move|set) | stpcpy | strerror(desc|name)_np
      | str(n?(cat|cmp|casecmp|cpy|dup|len) | r?chr | chrnul | c?spn | pbrk | sep | str | tou?ll? | verscmp)
      | v?(f|s|sn)?printf | f?puts | fputc | putchar | fwrite | fflush | fmemopen | fclose | stdout | stderr
      | getenv | program_invocation_name | abort | exit | _Exit | raise | sigaction | sigaltstack | setitimer
    ) (_chk)?""", re.VERBOSE)
# The libraries read these variables. A program can read only those whose names it contains.
LIBRARY_VARIABLES = re.compile(r"CMOCKA_|GLIBC_|LD_|MALLOC_|[A-Z]+SAN_OPTIONS")
# These change with each commit or with the debug information, and decide nothing.
IGNORED_SECTIONS = ".commit", ".note.gnu.build-id"
OUTPUT_BYTES_MAX = 1 << 18

ELF_64_LITTLE_ENDIAN = b"\x7fELF\2\1"
SHT_NOBITS, SHF_ALLOC, SHN_UNDEF = 8, 2, 0


class Section(NamedTuple):
    place: tuple[int, int]      # the address and the size in memory
    data: bytes


def string_at(table: bytes, offset: int) -> str:
    return table[offset:table.index(0, offset)].decode()


def loaded_sections(path: str) -> dict[str, Section]:
    """Returns nothing for a script."""
    image = Path(path).read_bytes()
    if not image.startswith(ELF_64_LITTLE_ENDIAN):
        return {}
    start, length, count, names = struct.unpack_from("<Q10xHHH", image, 0x28)
    headers = [struct.unpack_from("<IIQQQQ", image, start + number * length) for number in range(count)]
    return {string_at(image, headers[names][4] + name):
            Section((address, size), b"" if kind == SHT_NOBITS else image[offset:offset + size])
            for name, kind, flags, address, offset, size in headers if flags & SHF_ALLOC}


def imports_of(sections: dict[str, Section]) -> Iterator[str]:
    for name, section in struct.iter_unpack("<I2xH16x", sections[".dynsym"].data):
        if name and section == SHN_UNDEF:
            yield string_at(sections[".dynstr"].data, name)


def only_computes(sections: dict[str, Section]) -> bool:
    """A static program imports nothing, whatever it does."""
    return ".interp" in sections and all(map(HARMLESS.fullmatch, imports_of(sections)))


def is_deterministic(test: Test) -> bool:
    return only_computes(loaded_sections(test.command[0]))


def libraries_of(program: str, env: dict[str, str]) -> list[str]:
    """With this variable, the dynamic loader lists the libraries as ldd does, and does not start the program."""
    listing = subprocess.run([program], env=env | {"LD_TRACE_LOADED_OBJECTS": "1"}, capture_output=True, text=True)
    return re.findall(r"(/.*) \(0x", listing.stdout)


@functools.cache
def processor_features() -> list[str]:
    """They select the implementations of checksums and of searches."""
    return re.findall(r"^(?:flags|Features)\b.*", Path("/proc/cpuinfo").read_text(), re.M)[:1]


def key_of(test: Test) -> Optional[str]:
    """Returns the hash of all that can change the result, or None if the test must always run."""
    if test.scratch or not os.path.isfile(test.command[0]):
        return None
    sections = loaded_sections(test.command[0])
    if not only_computes(sections):
        return None
    env = os.environ | test.env
    constants = b"".join(section.data for name, section in sections.items() if name.startswith((".rodata", ".data")))
    variables = {name: value for name, value in sorted(env.items())
                 if LIBRARY_VARIABLES.match(name) or os.fsencode(name) + b"\0" in constants}
    image = [(name, place, hashlib.sha256(data).hexdigest())
             for name, (place, data) in sections.items() if name not in IGNORED_SECTIONS]
    return hash_of(image, [*map(digest_of, libraries_of(test.command[0], env))], test.command[1:], variables,
                   test.expect, processor_features())


class Passes:
    """Each pass is a file with the test's output, whose name is the key. All checkouts of a user share them."""

    def __init__(self, report: Callable[[Run], None]) -> None:
        self.folder, self.report = Folder("passes"), report
        self.keys: dict[str, Optional[str]] = {}

    def reuse(self, tests: list[Test]) -> list[Test]:
        """Reports the tests that have passed as they are, restores their logs, and returns the others."""
        self.folder.prune()
        others = []
        for test in tests:
            self.keys[test.name] = key = key_of(test)
            if key and self.folder.has(key):
                output = self.folder.read(key)
                Path(test.log).write_text(output)
                self.report(Run(test, 0, 0, 0, output, "", is_reused=True))
            else:
                others.append(test)
        return others

    def add(self, run: Run) -> None:
        """Remembers a pass of a test that reuse() has returned, unless a build has replaced the program meanwhile.

        A failure removes an earlier pass, because a fault such as a read of uninitialized memory can come and go."""
        key = self.keys.get(run.test.name)
        if run.failed:
            if key := key or key_of(run.test):
                self.folder.remove(key)
        elif run.outcome == 0 and key and len(run.output) <= OUTPUT_BYTES_MAX and key == key_of(run.test):
            self.folder.add(key, run.output)
        self.report(run)
