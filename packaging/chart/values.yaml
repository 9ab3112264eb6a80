# The default is localhost/quorumfs:VERSION, which is the name in the archive of scripts/package --image.
image: ""
imagePullSecrets: []

# The Nodes that keep the data. The default is the first three by name. Only the first installation reads this.
members: []
# Directories for file data, each on a further disk. Every member must have them all. To use a replaced disk, create the file
# DIR/new on its Node. Before you remove an entry, create DIR/retire and wait until `quorumfs status` shows the disk as retired.
dataDisks: []
# A number, auto or all. With null, `quorumfs copies` keeps its setting.
copies: null
# true or false. With null, `quorumfs compression` keeps its setting.
compression: null
# How long the files of a deleted claim stay, such as 30d. With null, they stay and take space.
keepDeleted: null
# With one or two members, or with one copy, applications pause while a member restarts. The members of such a cluster keep
# their old image and values after `helm upgrade`, unless this is true.
allowPause: false

# The mounts run outside the pods, so only cachePerVolume limits their memory. Raise it for volumes with many busy files.
cachePerVolume: 16M
resources:
  member: {}
  controller: {}
  agent: {}

storageClass:
  name: quorumfs
  default: false
  # Kubernetes cannot change a class. To change this, first delete both classes; existing claims are not affected.
  reclaimPolicy: Delete

# The port of the status page and the metrics on each member's Node. It needs no login. With 0, it is off.
httpPort: 7180
# Adds a PodMonitor and the alert rules for the Prometheus operator, with these labels.
prometheus:
  enabled: false
  labels: {}

# The data and the program of the mounts, so its filesystem must not have noexec. An upgrade cannot change it.
stateDirectory: /var/lib/quorumfs-chart
kubeletDirectory: /var/lib/kubelet
