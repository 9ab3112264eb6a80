quorumfs-service(1)

# NAME

quorumfs-service - control the services of a machine and of its volumes

# SYNOPSIS

*quorumfs* *service* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## service

*service suspend* [*--force*]
	Unmount, stop the node, and keep both from starting at boot. The machine stays a member.
	The command refuses while programs use the mount, or while a mount
	keeps pages that the cluster has refused. With *--force*, the mount loses its unsaved data.

*service resume*
	Undo that, and restore settings that a purge has deleted.

*service move* _NAME_
	Stop the services of quorumfs-volume@_NAME_.service on this machine, and wait until another has taken the volume. If
	none does, they start here again and the command fails. See SERVICES.md.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: service

Move the service of the volume db to another machine:

```
quorumfs service move db
```

Start this machine's node and mount after a suspension:

```
quorumfs service resume
```

Stop this machine's node and mount, and keep them from starting at boot:

```
quorumfs service suspend
```

# SEE ALSO

*quorumfs*(1), *quorumfs-volume*(1)
