# A ReadWriteMany volume for Kubernetes. Mount the cluster at /mnt/quorumfs on every node, and create the volume first:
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
  storageClassName: quorumfs-static  # With the class quorumfs, any new claim could take this volume.
  persistentVolumeReclaimPolicy: Retain
  # The kubelet applies a pod's fsGroup to a local volume. While the cluster is not mounted, the pod waits.
  local:
    path: /mnt/quorumfs/k3s/shared
  nodeAffinity:
    required:
      nodeSelectorTerms:
        - matchExpressions:
            - {key: kubernetes.io/os, operator: In, values: [linux]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: shared
spec:
  accessModes: [ReadWriteMany]
  storageClassName: quorumfs-static
  volumeName: quorumfs-shared
  resources:
    requests:
      storage: 10Gi
