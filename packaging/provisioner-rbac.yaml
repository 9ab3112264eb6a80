# An account with only the rights that `quorumfs provisioner` needs. guides/provisioner.md makes its kubeconfig.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: quorumfs-provisioner
  namespace: kube-system
---
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: quorumfs-provisioner
  namespace: kube-system
  annotations:
    kubernetes.io/service-account.name: quorumfs-provisioner
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: quorumfs-provisioner
rules:
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [list, create]
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [get, list, create, patch, delete]
  - apiGroups: [""]
    resources: [persistentvolumeclaims, nodes]
    verbs: [list]
  - apiGroups: [""]
    resources: [persistentvolumeclaims/status]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [events]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: quorumfs-provisioner
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: quorumfs-provisioner
subjects:
  - kind: ServiceAccount
    name: quorumfs-provisioner
    namespace: kube-system
