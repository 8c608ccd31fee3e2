{{- if .Values.archiver.enabled -}}
{{- $hasVolume := hasPrefix "/" .Values.archiver.location -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}-archiver
  labels: {app: {{ .Release.Name }}-archiver}
spec:
  serviceName: {{ .Release.Name }}-archiver
  replicas: 1
  podManagementPolicy: Parallel  # so that an upgrade replaces a failing pod too
  selector: {matchLabels: {app: {{ .Release.Name }}-archiver}}
  template:
    metadata:
      labels: {app: {{ .Release.Name }}-archiver}
    spec:
      {{- include "typed-raft.pod" . | nindent 6 }}
      containers:
        - name: archiver
          {{- include "typed-raft.container" . | nindent 10 }}
          {{- if .Values.maintenance }}
          command: [sh, -c, "trap exit TERM; sleep infinity & wait"]
          {{- else }}
          args: [archive]
          {{- end }}
          {{- with .Values.archiver.environmentSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          env:
            {{- include "typed-raft.peerVariables" . | nindent 12 }}
            - name: TYPED_RAFT_ADDRESS
              value: {{ include "typed-raft.addresses" . }}
            - {name: TYPED_RAFT_ARCHIVE, value: {{ quote .Values.archiver.location }}}
            - {name: TYPED_RAFT_KEEP, value: {{ quote .Values.archiver.keep }}}
            - {name: TYPED_RAFT_TLS, value: /tls/ca.crt}
            - {name: TYPED_RAFT_PASSWORD_FILE, value: /login/password}
          resources:
            {{- toYaml .Values.archiver.resources | nindent 12 }}
          volumeMounts:
            {{- if $hasVolume }}
            - {name: archive, mountPath: /archive}
            {{- end }}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: login, mountPath: /login, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tls  # only the CA certificate, not the nodes' key
          secret: {secretName: {{ quote .Values.tlsSecret }}, items: [{key: ca.crt, path: ca.crt}]}
        - {name: login, secret: {secretName: {{ quote .Values.passwordSecret }}}}
        - {name: tmp, emptyDir: {}}
  {{- if $hasVolume }}
  volumeClaimTemplates:
    - metadata: {name: archive}
      spec:
        {{- include "typed-raft.claim" .Values.archiver.storage | nindent 8 }}
  {{- end }}
{{- end }}
