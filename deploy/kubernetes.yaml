# Generated from deploy/helm by tools/render-manifest. Set the image, and create the secrets of deploy/README.md.
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "typed-raft"
  labels: {app: "typed-raft"}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: "typed-raft"}}
---
apiVersion: v1
kind: Service
metadata:
  name: typed-raft-peers
  labels: {app: "typed-raft"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # nodes must find each other before any is ready
  selector: {app: "typed-raft"}
  ports: [{name: redis, port: 7001}, {name: metrics, port: 9101}]
---
apiVersion: v1
kind: Service
metadata:
  name: "typed-raft"
  labels: {app: "typed-raft"}
spec:
  selector: {app: "typed-raft"}
  ports: [{name: redis, port: 7001}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "typed-raft"
  labels: {app: "typed-raft"}
  annotations: {typed-raft/chart-version: "2.2.0"}
spec:
  serviceName: typed-raft-peers
  replicas: 3
  podManagementPolicy: Parallel  # no node is ready until the others have started
  selector: {matchLabels: {app: "typed-raft"}}
  template:
    metadata:
      labels: {app: "typed-raft"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app: typed-raft
            topologyKey: kubernetes.io/hostname
      containers:
        - name: typed-raft
          image: "typed-raft:2.2.0"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          args: [start]
          livenessProbe:
            {httpGet: {path: /livez, port: metrics}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          readinessProbe:
            {httpGet: {path: /readyz, port: metrics}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 2}
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            # Sentinel and Cluster clients are sent to these names, so they must resolve in every namespace.
            - {name: PEERS, value: "typed-raft-peers.$(POD_NAMESPACE).svc"}
            - {name: TYPED_RAFT_ADDRESS, value: "$(POD_NAME).$(PEERS):7001"}
            - {name: TYPED_RAFT_AUTO_REPLACE, value: "true"}
            - {name: TYPED_RAFT_CLUSTER, value: "typed-raft-0.$(PEERS):7001,typed-raft-1.$(PEERS):7001,typed-raft-2.$(PEERS):7001"}
            - {name: TYPED_RAFT_DIRECTORY, value: "/data"}
            - {name: TYPED_RAFT_METRICS, value: "*:9101"}
            - {name: TYPED_RAFT_PASSWORD_FILE, value: "/login/password"}
            - {name: TYPED_RAFT_TLS, value: "/tls"}
            - {name: TYPED_RAFT_MEMORY, value: "300"}
          ports: [{name: redis, containerPort: 7001}, {name: metrics, containerPort: 9101}]
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: "1"
              memory: 1Gi
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tls, mountPath: /tls, readOnly: true}
            - {name: login, mountPath: /login, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tls, secret: {secretName: "typed-raft-tls"}}
        - {name: login, secret: {secretName: "typed-raft-password"}}
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: "10Gi"}}
