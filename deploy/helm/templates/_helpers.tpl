{{/* The variables that locate the nodes. Kubernetes expands $(NAME), so the manifest works in any namespace. */}}
{{- define "typed-raft.peerVariables" -}}
- {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
# Sentinel and Cluster clients are sent to these names, so they must resolve in every namespace.
- {name: PEERS, value: "{{ .Release.Name }}-peers.$(POD_NAMESPACE).svc"}
{{- end }}

{{- define "typed-raft.addresses" -}}
{{- range $number := until (int .Values.replicas) -}}
{{ if $number }},{{ end }}{{ $.Release.Name }}-{{ $number }}.$(PEERS):7001
{{- end -}}
{{- end }}

{{/* An option's value as text. YAML reads `off` as a boolean, and Helm would print 2000000 as 2e+06. */}}
{{- define "typed-raft.option" -}}
{{ if kindIs "bool" . }}{{ ternary "on" "off" . }}{{ else if kindIs "float64" . }}{{ int64 . }}{{ else }}{{ . }}{{ end }}
{{- end }}

{{/*
The options of a node as variables, each listed once: the chart's own unless `options` replaces them, and then those of
`options`, which may refer to the former. The probes come over the pod's IP address, which may be of either family.
*/}}
{{- define "typed-raft.nodeVariables" -}}
{{- $own := dict
  "ADDRESS" "$(POD_NAME).$(PEERS):7001"
  "AUTO_REPLACE" "true"
  "CLUSTER" (include "typed-raft.addresses" .)
  "DIRECTORY" "/data"
  "METRICS" "*:9101"
  "PASSWORD_FILE" "/login/password"
  "TLS" "/tls"
}}
{{- $given := dict }}
{{- range $key, $value := .Values.options }}
  {{- $name := $key | upper | replace "-" "_" }}
  {{- $_ := set $given $name (include "typed-raft.option" $value) }}
  {{- $_ := unset $own $name }}
{{- end }}
{{- range list $own $given }}
  {{- range $name, $value := . }}
- {name: TYPED_RAFT_{{ $name }}, value: {{ quote $value }}}
  {{- end }}
{{- end }}
{{- end }}

{{/* The port of the probes and the metrics, which `options.metrics` may change. */}}
{{- define "typed-raft.metricsPort" -}}
{{- range include "typed-raft.nodeVariables" . | fromYamlArray }}
  {{- if eq .name "TYPED_RAFT_METRICS" }}{{ .value | trim | splitList ":" | last | atoi }}{{ end }}
{{- end }}
{{- end }}

{{/* A warning for each key of `options` that has no effect. A refusal would stop the upgrade of an existing release. */}}
{{- define "typed-raft.ignoredOptions" -}}
{{- $known := list
  "address" "archive" "archive-log" "auto-replace" "base-every" "certificate-lifetime" "cluster" "config" "directory"
  "election-timeout" "fast-failover" "heartbeat" "invitation" "invitation-file" "join" "keep" "leader-priority"
  "learner" "listen" "log-format" "memory" "metrics" "metrics-hosts" "names" "nodes" "objects" "password-file" "reads"
  "replace" "script-time-limit" "secure" "stale-reads" "tls" "trail" "user"
}}
{{- $keys := dict }}
{{- range $key, $_ := .Values.options }}
  {{- $option := $key | lower | replace "_" "-" }}
  {{- if not (has $option $known) }}
WARNING: options.{{ $key }} is ignored: `typed-raft start` has no such option.
  {{- else if hasKey $keys $option }}
WARNING: options.{{ get $keys $option }} is ignored: options.{{ $key }} overrides it.
  {{- end }}
  {{- $_ := set $keys $option $key }}
{{- end }}
{{- end }}

{{/* What all pods share. It satisfies the Pod Security level `restricted`. */}}
{{- define "typed-raft.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* Where the nodes may run. */}}
{{- define "typed-raft.placement" -}}
{{- $nodes := dict "matchLabels" (dict "app" .Release.Name) }}
{{- $affinity := deepCopy (.Values.affinity | default dict) }}
{{- if .Values.oneNodePerMachine }}
  {{- $anti := $affinity.podAntiAffinity | default dict }}
  {{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
  {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $nodes }}
  {{- $_ := set $affinity "podAntiAffinity" (set $anti $required (append (get $anti $required | default list) $term)) }}
{{- end }}
{{- with $affinity }}
affinity:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.topologySpreadConstraints }}
topologySpreadConstraints:
  {{- range . }}
  - {{ toJson (ternary . (set (deepCopy .) "labelSelector" $nodes) (hasKey . "labelSelector")) }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "typed-raft.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{/* The specification of a volume claim. The argument is a `storage` value. */}}
{{- define "typed-raft.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ quote .size }}}}
{{- with .className }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}
