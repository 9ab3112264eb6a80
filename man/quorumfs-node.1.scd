quorumfs-node(1)

# NAME

quorumfs-node - run one member of a cluster

# SYNOPSIS

*quorumfs* *node* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## node

Runs one member in the foreground. SIGTERM and SIGINT transfer leadership and stop it. SIGHUP
reloads its identity.

*--config* _FILE_
	Read the settings in _FILE_; see *quorumfs-node.conf*(5). Other options take precedence. To detect a cloned machine,
	the node compares the file machine-id beside _FILE_, if there is one, with /etc/machine-id. It does not start if
	they differ.

*--get* _NAME_
	With *--config*, only print the value of this setting.

*--id* _N_
	The number of this member. Required.

*--data* _DIR_
	The data directory, which is created if it is missing. Required.

*--store* _DIR_
	Keep file data on this further disk, and only the log and metadata in *--data*. Repeat the option for up to 24
	disks, in any order. Existing data moves there. The node writes nothing to an unmounted mount point.

	The command *disk* cannot change a node that was started by hand. Control such a node by creating files while it
	runs. _DIR_/new makes it use a replaced or emptied disk. The file _DIR_/retire makes it move the data off a disk,
	or give up a lost one. Remove the option when *status* shows that disk as retired.

	If a new _DIR_ does not seem to be on a disk of its own, the node waits for one to be mounted there. Create
	_DIR_/use-this-filesystem to use it anyway.

*--listen* _ADDR_
	The address for peers and clients. Required.

*--cluster* _ID_=_ADDR_,...
	All members of a new cluster. After the first start, the data directory records the members.

*--join* _ADDR_,...
	Members of a running cluster. The node waits for *member add*.

*--witness*
	As for *join*.

*--advertise* _ADDR_
	Tell the members that this node has moved to _ADDR_. It needs *--join*. If other members have moved too, give their
	new addresses in that list, as _ID_=_ADDR_.

*--new*
	Form the cluster without first waiting for members that may already hold data. Use it only for the
	first start of a cluster. A cluster of one node needs it.

*--http* _HOST_:_PORT_
	Serve /metrics, /health and a status page, without authentication.

*--ca* _DIR_
	Admit machines and renew certificates with the CA in _DIR_, and renew the identity files there whose
	names end in .pem.

*--member-file* _FILE_
	Keep the current addresses of the members in _FILE_.

*--plaintext*
	Serve TCP without an identity, so that anyone who can connect may read and change everything. Otherwise such a node
	does not start, even on loopback. QUORUMFS\_PLAINTEXT=1 has the same effect.

*--validate*
	Only check the options, the identity and the CA, and exit.

*--heartbeat* _TIME_, *--election* _TIME_
	The heartbeat interval and election timeout. The defaults are 100ms and 300ms.

*--no-lease-reads*
	Confirm each read with a majority. See "Clocks" in SEMANTICS.md.

*--no-defrag*
	Do not rewrite fragmented files or partly unused coded data while this node is the leader.

*--scrub-interval* _TIME_
	Verify all data on disk this often, or never with *off*. The default is 7d.

*--scrub-rate* _SIZE_
	The bytes that a scrub reads per second, at least 1M. The default is 32M.

*--keep-free* _SIZE_
	Leave this much of the filesystem of *--data* to other programs, such as 50G or 15.5%. Whatever the value, the node
	may use a twentieth of the filesystem, or 4 GiB if that is less.

*--share* _SIZE_
	Take at most this much of the filesystem of *--data*. _SIZE_ must be at least 128M. The node treats that as the size
	of its disk. If it already has more, it keeps its files and refuses writes.

*--ssd-cache* _SIZE_
	Limit the size of the SSD cache in *--data*, or delete it with *off*.
	See "Disks" in COPIES.md.

*--checkpoint* _SIZE_, *--eager*, *--trail* _SIZE_
	Tune how often checkpoints are taken, and how much log stays for slow followers; see *--help*.

*--segment* _SIZE_
	The size of each file of the log. The default is 16M. Below 4M, a cluster with one voter may not survive several
	adjacent bad blocks. Below 512K, *df* is not accurate.

*--trace*
	Log every step.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: node

Run this machine's node in the foreground:

```
quorumfs node --config /etc/quorumfs/node.conf
```

Check its settings before a restart:

```
quorumfs node --config /etc/quorumfs/node.conf --validate
```

# SEE ALSO

*quorumfs*(1), *quorumfs-setup*(1), *quorumfs-member*(1), *quorumfs-node.conf*(5)
