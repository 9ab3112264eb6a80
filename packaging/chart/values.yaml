# The default is localhost/quorumfs:VERSION, which is the name in the archive of scripts/package --image.
image: ""
imagePullSecrets: []

# The Nodes that keep the data. The default is the first three by name. Only the first installation reads this.
members: []
# Directories for file data, each on a further disk. Every member must have them all. To use a replaced disk, create the file
# DIR/new on its Node. Before you remove an entry, create DIR/retire and wait until `quorumfs status` shows the disk as retired.
dataDisks: []
# The part of the filesystem of stateDirectory that a member leaves free, such as 20% or 50G. By default, the kubelet evicts pods
# below 15%, and deletes unused images below 16%. With less, a full claim evicts pods; with more, old images stop the writes.
keepFree: 15.5%
# If the kubelet uses that filesystem too, a member also leaves this part for further images and pods, beside the other files
# that it has found there at its start. It includes the kubelet's 15%. With 0%, only keepFree limits a member.
keepForPods: 30%
# A number, auto or all. With null, `quorumfs copies` keeps its setting.
copies: null
# true or false. With null, `quorumfs compression` keeps its setting.
compression: null
# How many scheduled snapshots are kept, such as {hourly: 0, daily: 30}; 0 turns a kind off. A kind that is not named keeps 24 hourly,
# 7 daily or 4 weekly ones. If none is named, whatever `quorumfs snapshot schedule` has set or turned off stays.
snapshots: {}
# How long the files of a deleted claim stay, such as 30d. With null, they take space until you run `quorumfs pod purge`.
keepDeleted: null
# With one or two members, or with one copy, applications pause while a member restarts. The members of such a cluster keep
# their old image and values after `helm upgrade`, unless this is true. Set it for Flux and --wait, which wait for them.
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
  # Gives new claims of the class for databases write-back mounts, which keep a change only once it is synced.
  databaseWriteback: false

# The port of the status page and the metrics on each member's Node. With 0, it is off.
httpPort: 7180
# It needs no login, so it listens only on loopback unless this or prometheus.enabled is true.
exposeHttp: false
# Adds a PodMonitor and the alert rules for the Prometheus operator, with these labels.
prometheus:
  enabled: false
  labels: {}

# The data and the program of the mounts, so its filesystem must not have noexec. An upgrade cannot change it.
stateDirectory: /var/lib/quorumfs-chart
kubeletDirectory: /var/lib/kubelet
