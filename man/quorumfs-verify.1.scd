quorumfs-verify(1)

# NAME

quorumfs-verify - test mounts, and simulate clusters

# SYNOPSIS

*quorumfs* *verify*|*sim* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## verify

*quorumfs verify* [_OPTIONS_] _DIR_A_ [_DIR_B_...]

Checks that concurrent file operations are linearizable, and needs no privileges. The arguments are paths to one
shared directory on any filesystem, usually through different mounts. They must be on one machine. Before Linux 6.6,
mount with *-o strict*.

The command works in a scratch subdirectory. A violation prints a counterexample and exits with 1. Mappings, listings
and durability are not checked. You can kill nodes during a run, but a mount that loses its locks counts as a failure.

*-t*, *--time* _TIME_, *-p*, *--processes* _N_, *--only* _LIST_
	Set the duration, the processes for each directory, and the workloads; see *--help*.

*--atomic-reads*
	Also fail if a read sees part of a write that is still running.

*--timeout* _TIME_
	Exit with 3 if the filesystem hangs for this long. The default is 2m.

## sim

*sim* [*--seed* _N_] [*--runs* _K_] [*--faults* _LIST_] [*--mounts*] [*--figures*] [*--trace*[=_LEVEL_]]
	Run clusters in a deterministic simulator with injected faults. See *--help*.

*sim --lab raft*|*kv*|*all*|*more* [*--test* _TITLE_]
	Run fixed scenarios instead of random ones.

*sim --list*
	List the scenarios and the kinds of faults.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: verify, sim

Check that two mounts of one cluster behave like one filesystem:

```
quorumfs verify /mnt/a /mnt/b
```

Simulate 100 clusters with random faults:

```
quorumfs sim --seed 1 --runs 100
```

# SEE ALSO

*quorumfs*(1), *quorumfs-json*(7)
