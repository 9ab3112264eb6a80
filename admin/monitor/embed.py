#!/usr/bin/env python3
"""embed.py FILE... prints a C string for each text file. The string for page.js is named page_js."""
import sys
from pathlib import Path

for path in map(Path, sys.argv[1:]):
    print(f"const char {path.name.replace('.', '_')}[] =")
    for line in path.read_bytes().splitlines(keepends=True):
        print('    "' + "".join(f"\\x{byte:02x}" for byte in line) + '"')
    print(";")
