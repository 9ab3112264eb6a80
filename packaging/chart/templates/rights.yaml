{{- define "quorumfs.rights" }}
agent:
  ClusterRole:
    - {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
setup:
  ClusterRole:
    - {apiGroups: [""], resources: [nodes], verbs: [get, list, patch]}
    - {apiGroups: [""], resources: [persistentvolumes], verbs: [list]}
  Role:
    - {apiGroups: [""], resources: [secrets], verbs: [create, list, delete]}
    - {apiGroups: [""], resources: [secrets], resourceNames: [quorumfs-ca], verbs: [get, patch]}
member:
  ClusterRole:
    - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [list, watch]}
    - {apiGroups: [""], resources: [nodes, persistentvolumeclaims], verbs: [list, watch]}
    - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [get, patch]}
    - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, delete]}
    - {apiGroups: [""], resources: [pods], verbs: [list, delete]}
    - {apiGroups: [""], resources: [events], verbs: [create]}
    - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshots], verbs: [list, watch]}
    - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents], verbs: [get, list, watch, patch]}
    - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshots/status, volumesnapshotcontents/status], verbs: [get, patch]}
  Role:
    - {apiGroups: [""], resources: [secrets], verbs: [get, list, watch, create]}
    - {apiGroups: [""], resources: [secrets], resourceNames: [quorumfs-ca], verbs: [patch]}
    - {apiGroups: [""], resources: [pods], verbs: [watch]}
    - {apiGroups: [apps], resources: [daemonsets], verbs: [list, watch]}
{{- end }}
{{- $namespace := quote .Release.Namespace }}
{{- range $account, $roles := include "quorumfs.rights" . | fromYaml }}
{{- $name := print "quorumfs-" $account }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: {{ $name }}, namespace: {{ $namespace }}}
{{- range $kind, $rules := $roles }}
{{- $scope := ternary (print ", namespace: " $namespace) "" (eq $kind "Role") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata: {name: {{ $name }}{{ $scope }}}
rules: {{ toJson $rules }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: {name: {{ $name }}{{ $scope }}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ $namespace }}}]
{{- end }}
{{- end }}
