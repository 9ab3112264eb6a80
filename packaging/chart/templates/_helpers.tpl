{{- define "quorumfs.labels" -}}
{app.kubernetes.io/name: quorumfs, app.kubernetes.io/component: {{ . }}}
{{- end }}

{{- /* Kubernetes refuses to change a selector, and so an upgrade cannot start the pods on an empty directory. */}}
{{- define "quorumfs.selector" -}}
{{- $state := dict "quorumfs/stateDirectory-cannot-change" (sha256sum .state | trunc 16) -}}
{{ include "quorumfs.labels" .component | fromYaml | merge $state | toJson }}
{{- end }}

{{- define "quorumfs.image" -}}
{{ .Values.image | default (print "localhost/quorumfs:" .Chart.AppVersion) | quote }}
{{- end }}

{{- /* The pods use the Node's network, so that storage does not depend on the pod network or on DNS. */}}
{{- define "quorumfs.pod" -}}
hostNetwork: true
enableServiceLinks: false
priorityClassName: system-node-critical
tolerations: [{operator: Exists}]
imagePullSecrets: {{ toJson (.Values.imagePullSecrets | default list) }}
{{- end }}

{{- define "quorumfs.unprivileged" -}}
{readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
{{- end }}

{{- define "quorumfs.node" -}}
{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
{{- end }}
