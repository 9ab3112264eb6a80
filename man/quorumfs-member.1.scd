quorumfs-member(1)

# NAME

quorumfs-member - change the members of a cluster, or recover from their loss

# SYNOPSIS

*quorumfs* *member*|*transfer*|*recover* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## member

Here and in *transfer*, *scrub* and *token*, a member's host name can stand for its id. A renamed machine keeps the
name with which it joined.

*member list* [*--json*]
	List the members and their progress.

*member add* _ID_=_ADDR_ [*--learner*]
	Add a node that was started with *node --join*. It becomes a voter when it has caught up, unless
	*--learner* is given.

*member promote* _ID_
	Make a learner a voter.

*member remove* _ID_ [*--revoke*] [*--force*]
	Move a member's data to the others and remove it. The member may be the leader. It may also be down, if its data
	has other copies. With *--force*, remove it even if its data cannot move, and list the files that this damages.
	With *--revoke*, also revoke its machine, even if the member was removed earlier.

*member remove* _ID_ *--cancel*
	Keep a member whose removal was interrupted.

*member replace* _OLD_ _NEW_=_ADDR_ [*--force*]
	Add _NEW_, wait until it votes, and remove _OLD_ as above. If _OLD_ is dead, wait until the missing copies have
	been restored.

*member zone* _ID_ _NAME_
	Name the member's zone, as *init --zone* does.

*member ok-to-stop* _MEMBER_... | *--zone* _NAME_ [*--wait* _TIME_] [*--json*]
	Exit with 0 if every file stays readable and writes continue while these members are stopped. If not, or if there
	is no quorum, print the reason and exit with 1. With *--wait*, keep checking for this long. Name all members that
	are to be down together. The name of a zone or machine stands for all its members.

*--dry-run*
	Only preview *remove* or *replace*, as for *leave*.

*--timeout* _TIME_
	How long to wait, also for a leader. A change that has started continues. By default, the command waits until there
	has been no progress for 60s.

Before a running member is removed, the others read their copies of its data, and repair any damage. If every member
keeps all data, that amounts to a scrub at full speed. *--force* omits it.

A removal is refused before anything moves if the others cannot hold the copies. It is also refused if fewer storage
members would remain than *copies --min* requires.

An interrupted removal loses no copy. The cluster may cancel it, for example if a repair needs that member.

Before a member that does not answer is removed or replaced, the others are scrubbed at full speed too. If they have
damage that they cannot repair, the command is refused, because that member may have the only good copy. *--force* omits
this scrub. So does a *join* whose machine has the old member's address or data disks.

## transfer

*transfer* [*--timeout* _TIME_] [*--json*] [_ID_]
	Transfer leadership to member _ID_, or to the most up-to-date voter.

## recover

Turns the most complete surviving data directory into a new cluster with one voter. Use it only when a majority is
permanently lost, because it can lose acknowledged writes. guides/lost-majority.md has the procedure.

*--from-survivor* _DIR_
	The data directory of a stopped member. Repeat the option for each survivor.

*--survivor* _ID_
	A survivor on another machine. It stays a member, and the cluster waits for its data.

*--newest*
	This matters if the survivor was catching up, and has some changes without their file data. By default, it returns
	to the last moment for which it has all data. With this option or *--survivor*, it keeps all changes, and the files
	whose data it lacks are unreadable.

*--rejoin* _CLUSTER_
	Make the directory a member of the cluster that was recovered from another survivor.

*--copy-to* _DIR_
	Give the stopped member in _DIR_ the file data that it lacks. The other members fetch it from there.

*--address* _ADDR_
	The address of the node. On a machine made by *init* or *join*, the default is the
	machine's address.

*--yes*
	Make the change. Without it, the command only reports what each directory holds.

Members and disks can turn up after the recovery:

- For a lost member, use *--rejoin*. If it has newer writes than the recovered cluster, use *--copy-to* instead.
- For a survivor's data disk, mount it at its old path, or give its new path to *disk add*.
- A data disk shows as *failed* if it has been used with another copy of the data directory in the meantime. The node
  still copies the valid data from it. To use the disk again, run *disk add*, which deletes what the other copy wrote.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: member, transfer, recover

List the members:

```
quorumfs member list
```

Add a node that was started with node --join:

```
quorumfs member add 4=host4:7100
```

Let a learner vote:

```
quorumfs member promote 4
```

Record the room in which a member stands:

```
quorumfs member zone 3 attic
```

Move a member's data to the others, and remove it:

```
quorumfs member remove 3
```

Put node 4 in the place of node 3:

```
quorumfs member replace 3 4=host4:7100
```

Wait until the cluster can do without a machine, as before a reboot:

```
quorumfs member ok-to-stop host2 --wait 10m
```

Make node 2 the leader:

```
quorumfs transfer 2
```

See what a surviving data directory holds, without changing it:

```
quorumfs recover --from-survivor data --address host1:7100
```

# SEE ALSO

*quorumfs*(1), *quorumfs-setup*(1), *quorumfs-storage*(1)
