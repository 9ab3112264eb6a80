quorumfs-containers(1)

# NAME

quorumfs-containers - provide volumes to Docker, Podman and Kubernetes

# SYNOPSIS

*quorumfs* *volume-plugin*|*pod*|*provisioner* [_ARGUMENTS_] [_OPTIONS_]

*quorumfs*(1) describes the options and the exit codes that all commands share.

# COMMANDS

## volume-plugin

*volume-plugin* _DIR_ [*--socket* _PATH_] [*--state* _DIR_] [*--timeout* _TIME_]
	Serve the volume plugin protocol of Docker, Swarm and Podman, by default at /run/docker/plugins/quorumfs.sock.
	Each volume is a directory in _DIR_, which is inside a mount. Exclusive volumes are mounted below *--state*, by
	default /var/lib/quorumfs-volume-plugin, so do not delete that directory while containers run.

	The plugin needs root. See guides/docker.md and CONTAINERS.md.

## pod

The Helm chart runs these commands in its pods; see guides/helm.md.

*pod setup* *--namespace* _NAME_ [*--members* _LIST_]
	Unless a Node has the label quorumfs/member, create the Secret quorumfs-ca and label the first members. Each volume
	is mounted with an identity of its own from this CA. If the CA changes, all those identities are replaced.

*pod prepare* *--namespace* _NAME_ *--node* _NAME_ *--state* _DIR_ [*--kubelet* _DIR_] [*--keep-for-pods* _N_]
	Write the identities and settings of this Node's member. A missing Secret is restored from _DIR_. If the kubelet's
	directory is on the same filesystem, the member's *--share* is set so that _N_ percent is left for images and
	pods.

*pod ready*
	Exit with 0 if that member votes and has its data.

*pod control* *--namespace* _NAME_ [*--copies* _N_] [*--compression* on|off] [*--keep-deleted* _TIME_] [*--hourly* _N_] [*--daily* _N_] [*--weekly* _N_]
	While this Node's member is the leader, serve claims and VolumeSnapshots, delete the pods of lost Nodes, and
	upgrade the members. It needs libcurl.

*pod agent* *--node* _NAME_ *--state* _DIR_ [*--kubelet* _DIR_] [*--cache* _SIZE_]
	Serve CSI's node service. It needs libcurl, libnghttp2 and protobuf-c.

*pod purge* _VOLUME_|all
	Delete the files of a deleted claim now, or those of all deleted claims. Snapshots keep their data.

*pod purge* /_DIR_ [*--force*]
	Empty that directory after a restore into it has failed. It refuses a volume that has no unfinished restore.
	Only volumes record a failed restore. If the directory neither lies in a volume nor contains one, add *--force*.

## provisioner

*provisioner* _DIR_ [*--kubeconfig* _FILE_] [*--interval* _TIME_] [*--keep-deleted* _TIME_] [*--once*] [*--timeout* _TIME_]
	Give each Kubernetes claim of the class *quorumfs* a volume in _DIR_, which is inside a mount, and create that
	class if it is missing. With *--once*, it handles the present claims and exits. The exit code is then 1
	if one of them still has a problem.

	It runs *kubectl* 1.24 or later, or *k3s kubectl*. Without *--kubeconfig* it uses the usual files or the service
	account of its pod.

	It changes only volumes with the extended attribute *trusted.quorumfs.claim*, and never lowers a quota. Claims
	with a *selector*, a *dataSource*, a *volumeAttributesClassName* or the mode *Block* are refused, and those of a
	volume populator are left alone.

	The volume of a deleted claim moves to _DIR/.removed_. With *--keep-deleted*, its files are deleted _TIME_ later. A
	change of its top directory starts that time again. A volume that a PersistentVolume refers to is kept.

# EXAMPLES

; scripts/update-manual writes this section from cli/examples.c, for: volume-plugin, pod, provisioner

Provide volumes to Docker and Podman:

```
quorumfs volume-plugin /mnt/quorumfs/volumes
```

In the Helm chart, mount volumes for the pods of a Node:

```
quorumfs pod agent --node n1 --state /srv/agent
```

In the Helm chart, serve claims:

```
quorumfs pod control --namespace quorumfs
```

In the Helm chart, write a member's settings:

```
quorumfs pod prepare --namespace quorumfs --node n1 --state /srv/member
```

In a member's pod, delete the files of all deleted claims:

```
quorumfs pod purge all
```

In a member's pod, check that it votes and has its data:

```
quorumfs pod ready
```

In the Helm chart, choose the first members:

```
quorumfs pod setup --namespace quorumfs --members n1,n2,n3
```

Give each Kubernetes claim a volume in this directory:

```
quorumfs provisioner /mnt/quorumfs/kubernetes
```

# SEE ALSO

*quorumfs*(1), *quorumfs-volume*(1)
