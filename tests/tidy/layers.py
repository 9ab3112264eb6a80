"""The include table, which tidy.py enforces. Add a row for each new folder or sub-folder."""

# The top-level folders that each top-level folder may include. It must use their public header, FOLDER/FOLDER.h.
FOLDERS = {
    "base": "",
    "raft": "base",
    "fs": "base",
    "kv": "base raft fs",
    "cache": "base raft fs kv",
    "util": "base",
    "io": "base util",
    "mount": "base raft fs kv cache util",
    "mr": "base util io",
    "sim": "base raft fs kv cache",
    "verify": "base util io",
    "backup": "base fs kv util io",
    "cluster": "base raft fs kv util io mount",
    "daemon": "base raft fs kv util io mount cluster",
    "monitor": "base raft fs kv util io cluster",
    "setup": "base raft fs kv util io mount cluster monitor",
    "cli": "base raft fs kv cache util io mount mr sim verify backup cluster daemon monitor setup",
}

# These folders make no system calls and have no writable globals. Each is built as FOLDER/libqfs_FOLDER.a.
PURE = "base raft fs kv cache"

# The folders whose private headers a folder may include. The simulator's checkers inspect internal state.
PRIVATE = {
    "sim": "raft fs kv cache",
    "cli": "sim",
}

# These folders are collections of modules, each with a public header of its own.
MODULES = "util cluster daemon monitor setup"

# Public headers other than FOLDER/FOLDER.h. mr/mr.h is installed for applications, so it cannot use our own types.
PUBLIC = ("base/address.h base/authority.h base/calendar.h base/format.h io/authority.h io/library.h io/store.h "
          "kv/enroll.h kv/handover.h kv/path.h kv/status_keys.h mount/proc_status.h mount/restart.h "
          "mr/settings.h mr/text.h mr/tls.h")

# What each sub-folder may include inside its top-level folder: a sibling, one header of a sibling, or "." for the
# files directly in the top-level folder.
SUBFOLDERS = {
    "raft/core": "",
    "raft/log": "core",
    "raft/node": ". core log",
    "kv/proto": ".",
    "kv/lock": ".",
    "kv/store": ". lock proto",
    "kv/client": ". proto",
    "kv/server": ". lock proto store",
    "mount/caller": ".",
    "mount/inotify": ". kernel",
    "mount/kernel": ". caller ops/ops.h",
    "mount/ops": ". caller kernel",
    "mount/restart": ". kernel ops",
    "mount/session": ". caller kernel ops",
    "mr/sched": ".",
    "mr/apps": ". job/warning.h job/context.h",
    "mr/input": ". job/format.h job/warning.h",
    "mr/shuffle": ". job",
    "mr/job": ". apps/apps.h input sched shuffle worker/workdir.h",
    "mr/task": ". apps input job sched shuffle",
    "mr/worker": ". job shuffle task",
    "mr/coordinator": ". job sched shuffle task worker",
    "mr/lab": ". job shuffle task worker",
    "cli/admin": ".",
    "cli/backup": ".",
    "cli/kv": ".",
    "cli/mount": ".",
    "cli/mr": ".",
    "cli/setup": ".",
    "cli/volume": ".",
    "sim/lab": ".",
    "sim/mounts": ".",
}

# The only folders that may include each library header. Pure folders may call no library at all.
LIBRARIES = {
    "uv.h": "io",
    "ssl.h": "io",
    "archive.h": "backup",
    "archive_entry.h": "backup",
    "fuse.h": "mount",
    "fuse_lowlevel.h": "mount",
    "fuse_opt.h": "mount",
    "jansson.h": " ".join(folder for folder in FOLDERS if folder not in PURE.split()),
}
