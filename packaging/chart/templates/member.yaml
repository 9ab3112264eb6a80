{{- define "quorumfs.memberContainer" -}}
image: {{ include "quorumfs.image" . }}
securityContext: {{ include "quorumfs.unprivileged" . }}
env:
  - {{ include "quorumfs.node" . }}
  - {name: QUORUMFS_CLUSTER, value: "127.0.0.1:7100"}
  - {name: QUORUMFS_IDENTITY, value: /run/quorumfs/tls/admin.pem}
volumeMounts:
  - {name: runtime, mountPath: /run/quorumfs}
  - {name: tmp, mountPath: /tmp}
  - {name: hosts, mountPath: /etc/hosts, readOnly: true}
{{- end }}

{{- define "quorumfs.memberPod" -}}
{{- $v := .Values }}
{{- $state := print $v.stateDirectory "/member" -}}
{{ include "quorumfs.pod" . }}
serviceAccountName: quorumfs-member
initContainers:
  - name: prepare
    args:
      - pod
      - prepare
      - --namespace={{ .Release.Namespace }}
      - --node=$(NODE)
      - --state={{ $state }}
      - --kubelet={{ $v.kubeletDirectory }}
      {{- /* --reuse-values gives an upgrade the defaults of the old chart, which lack the newer values. */}}
      - --keep-for-pods={{ $v.keepForPods | default "30%" | trimSuffix "%" }}
    resources: {{ toJson ($v.resources.controller | default dict) }}
    {{- include "quorumfs.memberContainer" . | nindent 4 }}
      - {name: state, mountPath: {{ $state }}}
      {{- /* An emptyDir shows which filesystem the kubelet uses, but none of its files. */}}
      - {name: tmp, mountPath: {{ $v.kubeletDirectory }}, readOnly: true}
containers:
  - name: member
    args:
      - node
      - --config=/run/quorumfs/node.conf
      - --keep-free={{ $v.keepFree | default "15.5%" }}
      {{- range $v.dataDisks }}
      - --store={{ . }}
      {{- end }}
      {{- if $v.httpPort }}
      - --http={{ if or $v.exposeHttp $v.prometheus.enabled }}*{{ else }}127.0.0.1{{ end }}:{{ $v.httpPort }}
    ports: [{name: http, containerPort: {{ $v.httpPort }}}]
      {{- end }}
    readinessProbe: {exec: {command: [quorumfs, pod, ready]}, periodSeconds: 15, failureThreshold: 1, timeoutSeconds: 10}
    resources: {{ toJson ($v.resources.member | default dict) }}
    {{- include "quorumfs.memberContainer" . | nindent 4 }}
      - {name: state, mountPath: {{ $state }}}
      {{- range $i, $disk := $v.dataDisks }}
      - {name: disk-{{ $i }}, mountPath: {{ $disk }}, mountPropagation: HostToContainer}
      {{- end }}
  - name: controller
    args:
      - pod
      - control
      - --namespace={{ .Release.Namespace }}
      {{- with $v.copies }}
      - --copies={{ . }}
      {{- end }}
      {{- if kindIs "bool" $v.compression }}
      - --compression={{ ternary "on" "off" $v.compression }}
      {{- end }}
      {{- range $kind, $count := $v.snapshots }}
      - --{{ $kind }}={{ $count }}
      {{- end }}
      {{- with $v.keepDeleted }}
      - --keep-deleted={{ . }}
      {{- end }}
    resources: {{ toJson ($v.resources.controller | default dict) }}
    {{- include "quorumfs.memberContainer" . | nindent 4 }}
volumes:
  - {name: runtime, emptyDir: {medium: Memory}}
  - {name: tmp, emptyDir: {}}
  - {name: hosts, hostPath: {path: {{ $v.stateDirectory }}/agent/etc/hosts, type: File}}
  - {name: state, hostPath: {path: {{ $state }}, type: DirectoryOrCreate}}
  {{- range $i, $disk := $v.dataDisks }}
  - {name: disk-{{ $i }}, hostPath: {path: {{ $disk }}, type: Directory}}
  {{- end }}
{{- end }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: quorumfs-member
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "quorumfs.labels" "member" }}
  annotations: {quorumfs/allow-pause: {{ .Values.allowPause | default false | quote }}}
spec:
  {{- $selector := include "quorumfs.selector" (dict "component" "member" "state" .Values.stateDirectory) }}
  selector: {matchLabels: {{ $selector }}}
  # Kubernetes does not know whether a member may stop, so the controller replaces the pods that lack these annotations.
  updateStrategy: {type: OnDelete}
  template:
    metadata:
      labels: {{ $selector }}
      annotations:
        quorumfs/digest: {{ include "quorumfs.memberPod" . | sha256sum | quote }}
        kubectl.kubernetes.io/default-container: member
    spec:
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: quorumfs/member, operator: Exists}]}]
      {{- include "quorumfs.memberPod" . | nindent 6 }}
