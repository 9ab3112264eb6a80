{{- $state := print .Values.stateDirectory "/agent" }}
{{- $kubelet := .Values.kubeletDirectory -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: quorumfs-agent
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "quorumfs.labels" "agent" }}
spec:
  {{- $selector := include "quorumfs.selector" (dict "component" "agent" "state" .Values.stateDirectory) }}
  selector: {matchLabels: {{ $selector }}}
  minReadySeconds: 5
  template:
    metadata:
      labels: {{ $selector }}
    spec:
      {{- include "quorumfs.pod" . | nindent 6 }}
      serviceAccountName: quorumfs-agent
      nodeSelector: {kubernetes.io/os: linux}
      # The mounts run on the host, and must see the processes that call them.
      hostPID: true
      containers:
        - name: agent
          image: {{ include "quorumfs.image" . }}
          args: [pod, agent, --node, $(NODE), --state, {{ $state }}, --kubelet, {{ $kubelet }}, --cache, {{ .Values.cachePerVolume }}]
          env: [{{ include "quorumfs.node" . }}]
          securityContext: {readOnlyRootFilesystem: true, privileged: true}
          resources: {{ toJson (.Values.resources.agent | default dict) }}
          volumeMounts:
            - {name: state, mountPath: {{ $state }}, mountPropagation: Bidirectional}
            - {name: pods, mountPath: {{ $kubelet }}/pods, mountPropagation: Bidirectional}
            - {name: registry, mountPath: {{ $kubelet }}/plugins_registry}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: state, hostPath: {path: {{ $state }}, type: DirectoryOrCreate}}
        - {name: pods, hostPath: {path: {{ $kubelet }}/pods, type: Directory}}
        - {name: registry, hostPath: {path: {{ $kubelet }}/plugins_registry, type: Directory}}
        - {name: tmp, emptyDir: {}}
