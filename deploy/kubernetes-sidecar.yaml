# An application with the proxy as its sidecar, for the cluster of kubernetes.yaml in the namespace `default`.
# A native sidecar (Kubernetes 1.29 or newer) starts before the application and stops after it.
apiVersion: apps/v1
kind: Deployment
metadata: {name: application}
spec:
  replicas: 2
  selector: {matchLabels: {app: application}}
  template:
    metadata:
      labels: {app: application}
    spec:
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      initContainers:
        - name: typed-raft-proxy
          image: typed-raft:2.2.0
          restartPolicy: Always
          args: [proxy]
          env:
            - {name: PEERS, value: typed-raft-peers.default.svc}
            - name: TYPED_RAFT_NODES
              value: typed-raft-0.$(PEERS):7001,typed-raft-1.$(PEERS):7001,typed-raft-2.$(PEERS):7001
            - {name: TYPED_RAFT_TLS, value: /tls/ca.crt}
            - {name: TYPED_RAFT_METRICS, value: "*:9102"}  # IPv4 and IPv6
          ports: [{name: proxy-metrics, containerPort: 9102}]
          # No readiness probe: an outage of the cluster would take every pod of the application out of service.
          startupProbe: {httpGet: {path: /livez, port: 9102}, periodSeconds: 1, failureThreshold: 60}
          livenessProbe: {httpGet: {path: /livez, port: 9102}, periodSeconds: 10, timeoutSeconds: 5}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 768Mi}  # 2.5 times --buffers, plus 100 MB
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: authority, mountPath: /tls, readOnly: true}]
      containers:
        - name: application
          image: application:1.0
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          env:
            - {name: REDIS_HOST, value: 127.0.0.1}
            - {name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: typed-raft-password, key: password}}}
      volumes:
        - name: authority  # only the CA certificate, not the nodes' key
          secret: {secretName: typed-raft-tls, items: [{key: ca.crt, path: ca.crt}]}
