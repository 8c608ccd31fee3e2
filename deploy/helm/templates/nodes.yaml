apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote .Release.Name }}
  labels: {app: {{ quote .Release.Name }}}
  annotations: {typed-raft/chart-version: {{ quote .Chart.Version }}}
spec:
  serviceName: {{ .Release.Name }}-peers
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel  # no node is ready until the others have started
  selector: {matchLabels: {app: {{ quote .Release.Name }}}}
  template:
    metadata:
      labels: {app: {{ quote .Release.Name }}}
    spec:
      {{- include "typed-raft.pod" . | nindent 6 }}
      {{- include "typed-raft.placement" . | trim | nindent 6 }}
      containers:
        - name: typed-raft
          {{- include "typed-raft.container" . | nindent 10 }}
          {{- if .Values.maintenance }}
          command: [sh, -c, "trap exit TERM; sleep infinity & wait"]
          {{- with .Values.archiver.environmentSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          {{- else }}
          args: [start]
          livenessProbe:
            {httpGet: {path: /livez, port: metrics}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe:
            {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 2}
          {{- end }}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            {{- include "typed-raft.peerVariables" . | nindent 12 }}
            {{- include "typed-raft.nodeVariables" . | trim | nindent 12 }}
          ports: [{name: redis, containerPort: 7001}, {name: metrics, containerPort: {{ include "typed-raft.metricsPort" . }}}]
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: login, mountPath: /login, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tls, secret: {secretName: {{ quote .Values.tlsSecret }}}}
        - {name: login, secret: {secretName: {{ quote .Values.passwordSecret }}}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        {{- include "typed-raft.claim" .Values.storage | nindent 8 }}
