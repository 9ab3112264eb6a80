quorumfs-kv(1)

# NAME

quorumfs-kv - use a quorumfs cluster as a key/value store

# SYNOPSIS

*quorumfs kv* _COMMAND_ [_ARGUMENTS_] [_OPTIONS_]

# DESCRIPTION

A key is a path in the filesystem, and its value is the file's contents. A key has at most 4095
bytes, and 255 in each component. A value has at most 4 MiB; write larger files through a mount.

A _VALUE_ of "-" is read from standard input, and @_FILE_ is read from a file. Write @@ for a
literal leading @. Put "--" before a value that starts with a hyphen.

*put*, *cas* and *txn* store a value in a new file that takes the place of the old one, so open descriptors keep the
old value. The new file has the same owner, mode, flags, ACL and extended attributes, except capabilities. If the file
has hard links or is locked, it is overwritten in place instead. That can also happen for a while after a program on
a mount has unlocked the file.

A bind mount of the file and an inotify watch of the file also stay with the old one. Bind or watch its directory instead, or
give *--in-place*. A key in an immutable or append-only directory needs *--in-place* too.

# COMMANDS

*kv get* _KEY_
	Print the value.

*kv put* [*--absent*] _KEY_ _VALUE_
	Set the value atomically and durably. With *--absent*, set it only if the key does not exist.

*kv append* _KEY_ _VALUE_
	Append to the value atomically.

*kv delete* _KEY_
	Delete the key.

*kv cas* _KEY_ _OLD_ _NEW_
	Set _NEW_ if the value is _OLD_. With *--absent* in place of _OLD_, set it if the key does not
	exist.

*kv list* [_PREFIX_] [*-l*] [*--values*] [*-0*] [*--from* _KEY_] [*--to* _KEY_] [*--limit* _N_]
	List keys in byte order. The range includes *--from* and excludes *--to*. *-l* adds sizes. *-0* or *--null* ends each
	entry with a NUL byte.

	*--values* adds each value. Keys and values are then quoted as in a transaction. With *-0*, they are not quoted, and
	each ends with a NUL. Each value is read separately, and one of more than 4 MiB ends the listing with an error.

*kv watch* [_PREFIX_] [*--exact*] [*-0*] [*--from* _REVISION_] [*--limit* _N_]
	Print changes as they happen, or starting at _REVISION_. *--exact* watches one key.

*kv watch* _PREFIX_ [*--exact*] [*--limit* _N_] [*--grace* _TIME_] -- _COMMAND_ [_ARGUMENT_...]
	Run _COMMAND_ at the start and after changes, without a shell and with empty input. A failed run is reported, and
	the watch continues. *--limit* ends it after _N_ runs, with code 1 if the last one failed. Give '' as _PREFIX_ to
	watch all keys.

	After the command has ended, the watch waits for its background processes, for at most *--grace*
	(30s). If the watch gets a signal, it passes it to all processes of the current run, and ends those that remain
	after *--grace*.

*kv txn* [_FILE_] [*--encoding* _NAME_]
	Run a transaction from _FILE_ or standard input. The script is UTF-8 unless a byte order mark or
	*--encoding* says otherwise.

*kv serve* _VOLUME_ [*--listen* _ADDR_] [*--plaintext*] [*--token-file* _FILE_] [*--node-name* _NAME_]
	Serve the keys of a volume over HTTP until SIGTERM or SIGINT. See HTTP GATEWAY.

# TRANSACTIONS

Each line is a condition or a step. If all conditions hold, the *then* steps run atomically;
otherwise the *else* steps do. Put words that contain spaces in double quotes.

```
if absent KEY | present KEY | value KEY VALUE | version KEY VERSION
then get KEY | put KEY VALUE | append KEY VALUE | delete KEY
else get KEY | put KEY VALUE | append KEY VALUE | delete KEY
```

A transaction has at most 128 lines of each kind, and 4 MiB of keys and values.

After a leader change, a *get* step can return the error QE\_GONE if its value has since been overwritten. The
transaction was still applied.

# WATCHES

A watch without *--from* reports every change requested after it began, and possibly some from just
before. Writes that a write-back mount has merged are one change.

A node remembers about the last 250,000 events. It forgets older events when it restarts, or when a directory with more
than 4,096 entries below it is renamed.

# HTTP GATEWAY

HTTP-API.md describes the routes, sessions and limits of *kv serve*. Creating a missing volume needs the role admin.
A request gives the token as the header X-Consul-Token, as a Bearer token or as the parameter _token_. With a
read-only identity, the gateway answers writes with status 403 and ends no expired session. SIGHUP reloads the
identity.

A gateway does not start if a volume that it has served before is missing. Restore or create the volume, or delete the
file that the message names.

*--listen* _ADDR_
	Listen on _HOST_:_PORT_ or unix:_PATH_. The default is 127.0.0.1:8500, and port 0 selects a free port.
	The umask decides who may use a unix socket.

*--plaintext*
	Allow an address beyond loopback. The token and the keys then cross the network unencrypted.

*--token-file* _FILE_
	Read the token from _FILE_, which is created with mode 0600 if it is missing. The default for /services is
	kv-services.token in the cluster's directory. A token has 16 to 256 printable ASCII characters. To change
	it, replace or delete the file, and restart the gateway.

*--node-name* _NAME_
	The name of this machine in sessions. Never give the same name to two machines, because a gateway keeps alive every
	session that has its name and no TTL. The default is the host name, and is safe even if that is not unique.

# OPTIONS

The common options of *quorumfs*(1) select the cluster, the identity and the directory where keys start. The
absolute path of a file in a mount can stand for its key.

*--timeout* _TIME_
	How long to wait for a reply while no data moves. The default is 30s, and 0 means no limit.

*--in-place*
	Always overwrite the file. Use this if the file is bind-mounted into a container. A program that reads it in several
	calls can get parts of two values.

*--replace*
	Always store a new file. Hard links and locks stay with the old file. Both files must fit into the quotas.

*--json*
	Print JSON, including versions. Bytes that are not UTF-8 are encoded in base64.

# EXIT STATUS

The codes 0 to 3 are those of *quorumfs*(1). After code 3, a change may or may not have been made.

*4*
	The key does not exist.

*5*
	A comparison or condition failed.

*6*
	The revision to watch from is no longer retained.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: kv

Set a key:

```
quorumfs kv put config/mode active
```

Add text to the end of a value:

```
quorumfs kv append log/today started
```

Change a value only if it is still "active":

```
quorumfs kv cas config/mode active standby
```

Delete a key:

```
quorumfs kv delete config/mode
```

Print a value:

```
quorumfs kv get config/mode
```

List the keys that have a prefix:

```
quorumfs kv list config/
```

Run the transaction in a file:

```
quorumfs kv txn script.txt
```

Print each change below a prefix:

```
quorumfs kv watch config/
```

Serve the keys of a volume with Consul's HTTP API:

```
quorumfs kv serve /services
```

# SEE ALSO

*quorumfs*(1)
