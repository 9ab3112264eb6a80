quorumfs-node.conf(5)

# NAME

quorumfs-node.conf - settings of the quorumfs service

# SYNOPSIS

/etc/quorumfs/node.conf

# DESCRIPTION

The unit quorumfs.service runs *quorumfs node --config* as the user quorumfs with these
settings. Each line is a comment or a shell assignment _NAME_=_VALUE_. Quote values that contain
spaces. An unknown name is an error. Restart the service after a change. To check the file first:

	quorumfs node --config /etc/quorumfs/node.conf --validate

Outside single quotes, $_NAME_ is the value that a setting has so far, and *sh*(1) performs any other expansion. A
comment needs a space before its #.

# SETTINGS

*ID*
	The number of this node. Required.

*CLUSTER*
	All members of a new cluster, as _ID_=_HOST_:_PORT_,...

*JOIN*
	Instead of *CLUSTER*, addresses of a running cluster to which this node will be added.

*IDENTITY*
	The node's TLS identity, which the user quorumfs must be able to read. Without it, the node needs
	*--plaintext* in *OPTIONS*. Reload the service after replacing the file.

*CA*
	The directory of a CA with which the node admits machines and renews certificates. The service may
	write to /etc/quorumfs/tls, which *quorumfs init* and *join* use.

*LISTEN*
	The address for peers and clients. The default is \*:7100, all IPv4 and IPv6 addresses.

*DATA*
	The data directory, which the user quorumfs must own. The default is /var/lib/quorumfs. It must not
	be under /home, /tmp, /var/tmp, /usr or /etc. The service waits until its filesystem is mounted; run
	*systemctl daemon-reload* after a change.

*STORES*
	Directories on further disks for file data, separated by colons. The rules of *DATA* apply to each,
	except that the service also starts if a data disk's filesystem cannot be mounted. Give such a filesystem
	the option nofail in /etc/fstab, so that the machine boots without it.

*WITNESS*
	With yes, the node is a witness.

*HTTP*
	The address for /metrics, /health and the status page. They are off by default.

*OPTIONS*
	Further options for *quorumfs node*, separated by spaces.

*NOTIFY*
	A shell command, in quotes, that quorumfs-notify.timer runs as root when the cluster's health changes. Its
	variables are expanded when it runs, even in double quotes. See *quorumfs-status*(1). A change needs no restart.

# SEE ALSO

*quorumfs*(1), *quorumfs-node*(1), *mount.quorumfs*(8)
