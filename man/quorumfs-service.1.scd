quorumfs-service(1)

# NAME

quorumfs-service - control the services of a machine and of its volumes

# SYNOPSIS

*quorumfs* *service* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## service

A service is a set of systemd units that run on whichever machine has their volume. SERVICES.md explains it. *list*,
*start*, *stop*, *move* and *drain* work on any machine, and _NAME_ may then also be the path of the volume.

*service add* _NAME_ [_UNIT_...]
	Let this machine run the units whenever it has the volume. That includes the units that are PartOf= them or that
	they trigger. The command stops the units, and from then on they start only while this machine has the volume.

	A missing volume is created. If the volume is empty and has no service yet, the files in the mount points are copied
	into it. The command returns when the service runs on some machine, unless *service stop* has stopped it.

	The cluster stores the units and options as the service's *description*, so a further machine needs only _NAME_. To
	change the description, give other options or further units on a machine that already has the service. A new
	machine cannot change it.

	The command refuses a _NAME_ that belongs to another volume, and a volume whose service has another name. If a
	socket has Accept=yes, its template must be PartOf= the socket.

*--mountpoint* _DIR_
	Where the units keep their data. The default is /srv/_NAME_. It can be repeated, and must not overlap another
	mount point of any service.

*--local* _DIR_
	A directory that the units use, and that need not move. It can be repeated.

*--volume* _PATH_
	The volume, or a directory in it. The default is /_NAME_.

*-o*, *--options* _OPTIONS_
	Further options of *mount.quorumfs*(8), such as *writeback*.

*--address* _CIDR_
	An IPv4 or IPv6 address that moves with the service, such as 192.0.2.50/24. It can be given up to eight times.
	The word *none* removes all addresses.

*--check* _COMMAND_
	A shell command that fails if the service hangs. The service moves after three failures in a row. The option applies
	only to this machine, and an empty command removes the check.

*--replace*
	Write the description anew from this machine. The units and mount points that you give replace the former ones. Of
	several mount points, two must remain.

*service remove* _NAME_
	Undo *add* on this machine. If the service runs here, it moves away. The volume stays, and the units stay disabled.

*service list* [*--json*]
	Show the state and the description of each service, and the state of its machines. *quorumfs-json*(7) describes the
	states.

*service stop* _NAME_
	Stop the service until *service start*, also through reboots. The command returns when the units can no longer be
	running on any machine, and the volume is free.

*service start* _NAME_
	Undo that, and make the machines that have failed try again. The command fails with their reasons if all give up.

*service move* _NAME_ [*--to* _HOST_]
	Stop the service cleanly, and wait until it runs on another machine. If that machine cannot start it, another
	does, and the command fails with the cause.

*service drain* _HOST_ [*--undo*]
	Move all services off that machine, and keep them from it until *--undo*, also through reboots. The command changes
	nothing if no other machine could take one of them, and undoes the drain if all fail to start one.

*--wait* _TIME_
	How long a command waits for the units. The default is 10m. If the time runs out, the cluster
	still carries out the request.

*service contend* _NAME_ [*--clean-up* | *--cover* | *--bind*]
	The program of quorumfs-volume@_NAME_.service. On SIGHUP, it replaces itself with the installed program, and its
	service keeps running. With *--clean-up*, it kills the processes that its crash has left. With *--cover*, it only
	protects the mount point against writes, which quorumfs-cover@_NAME_.service does early in each boot. With *--bind*,
	it writes the drop-ins for the units of all services to the directory _NAME_, for systemd's generator.

*service suspend* [*--force*]
	Unmount, stop the node, and keep both from starting at boot. The machine stays a member.
	The command refuses while programs use the mount, or while a mount
	keeps pages that the cluster has refused. With *--force*, the mount loses its unsaved data.

*service resume*
	Undo that. If *apt purge* has deleted this machine's settings, restore them too.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: service

Let this machine run Debian's PostgreSQL:

```
quorumfs service add db postgresql --mountpoint /var/lib/postgresql
```

Give that service an address that moves with it:

```
quorumfs service add db postgresql --address 192.0.2.50/24
```

Let a further machine run it:

```
quorumfs service add db
```

Move all services off the machine host2:

```
quorumfs service drain host2
```

See where each service runs:

```
quorumfs service list
```

Move it to the machine host2:

```
quorumfs service move db --to host2
```

Stop it on all machines, as before a rollback:

```
quorumfs service stop db
```

Let it run again:

```
quorumfs service start db
```

Keep this machine from running it:

```
quorumfs service remove db
```

Wait for its volume, as the unit quorumfs-volume@db does:

```
quorumfs service contend db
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
