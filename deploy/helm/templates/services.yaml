apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-peers
  labels: {app: {{ quote .Release.Name }}}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # nodes must find each other before any is ready
  selector: {app: {{ quote .Release.Name }}}
  ports: [{name: redis, port: 7001}, {name: metrics, port: {{ include "typed-raft.metricsPort" . }}}]
---
apiVersion: v1
kind: Service
metadata:
  name: {{ quote .Release.Name }}
  labels: {app: {{ quote .Release.Name }}}
spec:
  selector: {app: {{ quote .Release.Name }}}
  ports: [{name: redis, port: 7001}]
