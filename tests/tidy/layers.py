"""The include table, which tidy.py enforces. Add a row for each new folder or sub-folder."""

# The top-level folders that each top-level folder may include. It must use their public header, FOLDER/FOLDER.h.
# A nested folder that has a row counts as a top-level folder.
FOLDERS = {
    "base": "",
    "raft": "base",
    "fs": "base",
    "kv": "base raft fs",
    "mount/cache": "base raft fs kv",
    "admin/standby/transfer": "base raft fs kv",
    "util": "base",
    "io": "base util",
    "mount": "base raft fs kv mount/cache util",
    "mr": "base util io",
    "sim": "base raft fs kv mount/cache",
    "admin/verify": "base util io",
    "admin/hold": "base kv util io",
    "admin/backup": "base fs kv util io admin/hold",
    "admin/client": "base raft fs kv util io mount admin/hold",
    "admin/monitor": "base raft fs kv util io admin/client",
    "admin/service": "base raft fs kv util io admin/client admin/hold admin/monitor",
    "admin/change": "base raft kv admin/client admin/monitor",
    "admin/setup": "base raft fs kv util io mount admin/change admin/client admin/monitor admin/service",
    "admin/recover": "base raft fs kv util io admin/backup admin/client admin/setup",
    "admin/standby": "base raft fs kv util io admin/client admin/setup admin/standby/transfer",
    "daemon": "base raft fs kv util io mount admin/client admin/hold admin/monitor admin/service",
    "cli": "base raft fs kv util io mount mount/cache mr sim daemon admin/hold "
           "admin/verify admin/backup admin/change admin/client admin/monitor admin/setup admin/recover admin/standby "
           "admin/service",
}

# These folders make no system calls and have no writable globals. Each is built as libqfs_NAME.a, by its last name.
PURE = "base raft fs kv mount/cache admin/standby/transfer"

# The folders whose private headers a folder may include. The simulator's checkers inspect internal state.
PRIVATE = {
    "sim": "raft fs kv mount/cache",
    "cli": "sim",
}

# These folders are collections of modules, each with a public header of its own.
MODULES = "util daemon admin/standby admin/client admin/monitor admin/setup admin/recover admin/service"

# A header other than FOLDER/FOLDER.h is public if it begins with "/* NAME.h (public) - ". These are public without that
# mark, because scripts/lint-exempt.txt keeps their comments as they are. Never add one.
UNMARKED_PUBLIC = "fs/varint.h"


def ordered(top: str, layers: str, leaves: str) -> dict[str, str]:
    """Lets each of the layers include the earlier ones, and each leaf all layers."""
    names = layers.split()
    rows = {name: names[:i] for i, name in enumerate(names)}
    rows |= {leaf: names for leaf in leaves.split()}
    return {f"{top}/{name}": " ".join([".", *allowed]) for name, allowed in rows.items()}


# What each sub-folder may include inside its top-level folder: a sibling, one header of a sibling, or "." for the
# files directly in the top-level folder.
SUBFOLDERS = {
    "raft/core": "",
    "raft/log": "core",
    "raft/data": ". core log",
    "raft/links": ". core",
    "raft/node": ". core data/data.h links log",
    "kv/proto": ".",
    "kv/lock": ".",
    "kv/store": ". lock proto",
    "kv/client": ". proto",
    "kv/gateway": ". proto",
    "kv/service": ". proto/service.h",
    "kv/space": ". proto store",
    "kv/server": ". lock proto space store",
    "mount/caller": ".",
    "mount/inotify": ". caller kernel",
    "mount/kernel": ". caller",
    "mount/ops": ". caller kernel",
    "mount/quickstat": ". caller",
    "mount/restart": ". caller kernel ops",
    "mount/session": ". caller kernel ops",
    **ordered("mr", "sched cells job input shuffle plan rows define task worker coordinator", "each join lab"),
    "cli/admin": ". backup/catalog.h",
    "cli/backup": ".",
    "cli/kv": ".",
    "cli/lock": ".",
    "cli/mount": ".",
    "cli/mr": ".",
    "cli/setup": ".",
    "cli/volume": ". backup/safeguard.h backup/volume_history.h",
    "daemon/csi": "volume",
    "daemon/pod": "csi volume",
    "daemon/service": ".",
    "daemon/volume": "",
    "sim/lab": ".",
    "sim/mounts": ".",
}

# The sub-folders of these folders only group files by subject, unless they have a row above. Every rule treats their
# files as those of the parent.
GROUPED = "fs raft/log kv/server kv/store io sim admin/backup admin/client mr/job mr/plan mr/rows"

# The only folders that may include each library header. Pure folders may call no library at all.
LIBRARIES = {
    "uv.h": "io",
    "ssl.h": "io",
    "archive.h": "admin/backup",
    "archive_entry.h": "admin/backup",
    "fuse.h": "mount",
    "fuse_lowlevel.h": "mount",
    "fuse_opt.h": "mount",
    "jansson.h": " ".join(folder for folder in FOLDERS if folder not in PURE.split()),
}


def top_of(path: str) -> str:
    """Returns the innermost top-level folder that contains the path, or else the path's first name."""
    return max((top for top in FOLDERS if f"{path}/".startswith(f"{top}/")), key=len, default=path.split("/")[0])


def is_part(path: str, folder: str) -> bool:
    """Whether the path lies in the folder, and not in a top-level folder that is nested in the same one."""
    return path.startswith(f"{folder}/") and (folder not in FOLDERS or top_of(path) == folder)


def layer_of(folder: str) -> str:
    """Returns the folder whose rules apply to the files of this one."""
    parent = folder.rpartition("/")[0]
    return parent if parent in GROUPED.split() and folder not in SUBFOLDERS else folder
