# Three nodes. Set the image, and create two secrets first:
#   typed-raft-tls       ca.crt, tls.crt and tls.key, for server and client authentication, with the names
#                        typed-raft, typed-raft.NAMESPACE.svc and *.typed-raft-peers.NAMESPACE.svc
#   typed-raft-password  password
apiVersion: v1
kind: Service
metadata: {name: typed-raft-peers}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # nodes must find each other before any is ready
  selector: {app: typed-raft}
  ports: [{name: redis, port: 7001}, {name: metrics, port: 9101}]
---
apiVersion: v1
kind: Service
metadata: {name: typed-raft}
spec:
  selector: {app: typed-raft}
  ports: [{name: redis, port: 7001}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: typed-raft}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: typed-raft}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: typed-raft}
spec:
  serviceName: typed-raft-peers
  replicas: 3
  podManagementPolicy: Parallel  # no node is ready until the others have started
  selector: {matchLabels: {app: typed-raft}}
  template:
    metadata:
      labels: {app: typed-raft}
    spec:
      automountServiceAccountToken: false
      securityContext: {runAsNonRoot: true, fsGroup: 10001, fsGroupChangePolicy: OnRootMismatch}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app: typed-raft}}
      containers:
        - name: typed-raft
          image: typed-raft:0.4.0
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            # Sentinel and Cluster clients are sent to these names, so they must resolve in every namespace.
            - {name: PEERS, value: "typed-raft-peers.$(POD_NAMESPACE).svc"}
            - {name: TYPED_RAFT_ADDRESS, value: "$(POD_NAME).$(PEERS):7001"}
            - name: TYPED_RAFT_CLUSTER
              value: typed-raft-0.$(PEERS):7001,typed-raft-1.$(PEERS):7001,typed-raft-2.$(PEERS):7001
            # The limit for data, in MB. The container's limit below must be 2.5 times this, plus 100 MB.
            - {name: TYPED_RAFT_MEMORY, value: "300"}
            - {name: TYPED_RAFT_TLS, value: /tls}
            - {name: TYPED_RAFT_PASSWORD_FILE, value: /login/password}
            - {name: TYPED_RAFT_METRICS, value: "0.0.0.0:9101"}
          ports: [{name: redis, containerPort: 7001}, {name: metrics, containerPort: 9101}]
          livenessProbe: {httpGet: {path: /livez, port: metrics}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 2}
          resources:
            requests: {cpu: "1", memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: login, mountPath: /login, readOnly: true}
      volumes:
        - {name: tls, secret: {secretName: typed-raft-tls}}
        - {name: login, secret: {secretName: typed-raft-password}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
