#!/usr/bin/env python3
"""tidy.py BUILD_DIR - the repository checks itself: who includes whom, what the pure folders may call, line lengths, words that
must not land. Prints each slip as file:line: text."""
import os, re, subprocess, sys

import boundaries
import layers
import references
import replicas

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = sys.argv[1]
FOLDERS = list(layers.FOLDERS)

# What the pure archives may leave undefined: no clock, no system call, no hidden state.
PURE = [f for f in layers.PURE.split() if os.path.isdir(os.path.join(TOP, f))]
ALLOWED = set("""memcpy memmove memset memcmp memchr memrchr memmem strlen strcmp strncmp strchr strrchr strnlen strerror strerrordesc_np strerrorname_np
    malloc calloc realloc free abort qsort bsearch snprintf vsnprintf __snprintf_chk __vsnprintf_chk __memcpy_chk __memmove_chk __memset_chk
    __stack_chk_fail _GLOBAL_OFFSET_TABLE_ __assert_fail fprintf __fprintf_chk fputs fflush stderr fwrite
    strcspn strspn strstr strtoull __isoc23_strtoull strtoul __popcountdi2
    gf_gen_cauchy1_matrix gf_invert_matrix ec_init_tables ec_encode_data crc32_iscsi EVP_EncodeBlock EVP_DecodeBlock""".split())
ONLY_IN_CHECK = {"fprintf", "__fprintf_chk", "fputs", "fflush", "stderr", "fwrite", "abort"}
EXAMINES_PROCESS = r'"/proc("|/%)|caller/proc\.h|proc_status\((?!pid_t)|pidfd_getfd|\.state [=!]= \''

slips = []


def slip(path, line, text):
    slips.append(f"{os.path.relpath(path, TOP)}:{line}: {text}")


def sources():
    for top in FOLDERS + ["tests", "bench"]:
        for d, _, names in os.walk(os.path.join(TOP, top)):
            for n in sorted(names):
                if n.endswith((".c", ".h")) and layers.top_of(os.path.relpath(d, TOP)) == top:
                    yield top, os.path.join(d, n)


def check_file(top, path):
    for i, line in enumerate(open(path, encoding="utf-8"), 1):
        m = re.match(r'\s*#\s*include\s+([<"])([^>"]+)[>"]', line)
        if m:
            check_include(top, path, i, m.group(1), m.group(2))
        if len(line.rstrip("\n")) > 160:
            slip(path, i, "a line of more than 160 columns")
        if re.search(r"\b(TODO|FIXME|XXX|HACK)\b", line):
            slip(path, i, "unfinished by its own words")
        if "\t" in line:
            slip(path, i, "a tab")
        if top == "mount" and "/mount/caller/" not in path and re.search(EXAMINES_PROCESS, line):
            slip(path, i, "only mount/caller/ examines other processes; add a question to caller/thread.h")


def is_marked_public(header):
    for path in (f"{TOP}/{header}", f"{TOP}/{header}.in"):
        if os.path.exists(path):
            with open(path, encoding="utf-8") as f:
                return f.readline().startswith(f"/* {os.path.basename(header)} (public) - ") or header in layers.UNMARKED_PUBLIC.split()
    return False


def check_include(top, path, i, kind, target):
    if top not in FOLDERS:
        return
    folder = layers.top_of(target)
    name = target[len(folder) + 1:]
    if kind == "<":
        owners = layers.LIBRARIES.get(os.path.basename(target), top)
        if top not in owners.split():
            slip(path, i, f"<{target}> may be included only in: {owners}")
    elif folder == top:
        check_sibling(top, path, i, name)
    elif not name:                      # a file in the same folder
        return
    elif folder not in layers.FOLDERS[top].split():
        slip(path, i, f"{top}/ may not include {folder}/ (tests/tidy/layers.py)")
    elif folder in layers.MODULES.split() or is_marked_public(target):
        return
    elif name != f"{os.path.basename(folder)}.h" and folder not in layers.PRIVATE.get(top, "").split():
        slip(path, i, f"{target} is private; include {folder}/{os.path.basename(folder)}.h, or write (public) after the name in its first line")


def check_sibling(top, path, i, name):
    here = layers.layer_of(os.path.relpath(os.path.dirname(path), TOP))
    there = os.path.relpath(layers.layer_of(os.path.dirname(f"{top}/{name}")), top)
    if here not in (top, f"{top}/{there}") and not {there, name} & set(layers.SUBFOLDERS.get(here, "").split()):
        slip(path, i, f"{here}/ may not include {top}/{name} (tests/tidy/layers.py)")


def check_product():
    for folder in {*os.listdir(TOP), *(f"admin/{n}" for n in os.listdir(f"{TOP}/admin"))} - {*FOLDERS, "tests", "bench"}:
        if os.path.exists(f"{TOP}/{folder}/meson.build") and any(n.endswith(".c") for n in os.listdir(f"{TOP}/{folder}")):
            slips.append(f"{folder}/ has no row in tests/tidy/layers.py")
    with open(f"{BUILD}/quorumfs", "rb") as f:
        if b"QFS_MR_STOP" in f.read():
            slips.append("quorumfs contains the failpoint QFS_MR_STOP")


def archive(folder):
    return f"{BUILD}/{folder}/libqfs_{os.path.basename(folder)}.a"


def undefined(folder):
    """(object, symbol) pairs that the archive needs from outside."""
    out = subprocess.run(["nm", "-A", "-u", archive(folder)], check=True, stdout=subprocess.PIPE, text=True).stdout
    for l in out.splitlines():
        where, _, sym = l.rpartition(" U ")
        if sym:
            yield os.path.basename(where.split(":")[1]), sym.strip()


def defined(folder):
    out = subprocess.run(["nm", "-g", "--defined-only", archive(folder)], check=True, stdout=subprocess.PIPE, text=True).stdout
    return {l.split()[-1] for l in out.splitlines() if len(l.split()) == 3}


def writable(folder):
    """(object, name) of what lies in a writable section; .data.rel.ro is constant once the program runs."""
    if "asan" in BUILD:                 # the sanitizer keeps its own records there
        return
    out = subprocess.run(["nm", "-f", "sysv", "-A", archive(folder)], check=True, stdout=subprocess.PIPE, text=True).stdout
    for l in out.splitlines():
        f = [x.strip() for x in l.split("|")]
        if len(f) == 7 and f[2] in "BbDdCc" and f[6].startswith((".data", ".bss", "*COM*")) and not f[6].startswith(".data.rel.ro"):
            yield os.path.basename(f[0].split(":")[1]), f[0].split(":")[-1]


def check_pure():
    ours = set().union(*(defined(f) for f in PURE))
    seen = 0
    for f in PURE:
        for obj, sym in undefined(f):
            seen += 1
            if sym in ours or sym.startswith(("__asan", "__ubsan", "__tsan", "__sanitizer")):
                continue
            if sym not in ALLOWED or (sym in ONLY_IN_CHECK and not obj.startswith("check.c")):
                slips.append(f"{f}/{obj}: calls {sym}, which a pure folder may not")
        for obj, name in writable(f):
            slips.append(f"{f}/{obj}: {name} is writable global state")
    assert seen > 50, "nm found hardly any symbol: this check does not work"


n = 0
for top, path in sources():
    check_file(top, path)
    n += 1
assert n > 40, "hardly any source was found: this check does not work"
check_pure()
check_product()
slips.extend(boundaries.violations(TOP, BUILD, ALLOWED - ONLY_IN_CHECK))
slips.extend(references.violations(TOP))
slips.extend(replicas.violations(TOP))
print("\n".join(slips))
print(f"{n} files, {len(slips)} slips")
sys.exit(1 if slips else 0)
