# A ReadWriteMany volume for k3s. Mount the cluster at /mnt/quorumfs on every node, and create the volume first:
#
#     quorumfs volume create /k3s/shared --size 10G
#
# For another volume, replace the word "shared" throughout.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: quorumfs-shared
spec:
  accessModes: [ReadWriteMany]
  capacity:
    storage: 10Gi  # Kubernetes only matches claims with this number; the volume's own limit is enforced.
  storageClassName: quorumfs
  persistentVolumeReclaimPolicy: Retain
  hostPath:
    path: /mnt/quorumfs/k3s/shared
    type: Directory  # A pod waits while the cluster is not mounted, instead of writing to the local disk.
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: shared
spec:
  accessModes: [ReadWriteMany]
  storageClassName: quorumfs
  volumeName: quorumfs-shared
  resources:
    requests:
      storage: 10Gi
