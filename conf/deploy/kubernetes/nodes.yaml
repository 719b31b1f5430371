# Generated from conf/deploy/chart by `deno task manifests`. In your copy, set the name of your image.
# The first three pods become three racks; additional pods take a share of the keys. Needs Kubernetes 1.30 or newer,
# and the Secret dynomite-db with the keys secret, password and token: see docs/operate/kubernetes.md.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: dynomite-db
  labels: { app.kubernetes.io/name: dynomite-db }
spec:
  serviceName: dynomite-db-nodes
  # At least 3. Change it here, or a later kubectl apply undoes kubectl scale.
  replicas: 3
  # A pod is ready only with a majority, so all must start together. A rollout still replaces one at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: dynomite-db }
  template:
    metadata:
      labels: { app.kubernetes.io/name: dynomite-db }
    spec:
      serviceAccountName: dynomite-db
      # Time for a pod to hand over its keys on scale-down, or otherwise to wait until it is safe to stop.
      terminationGracePeriodSeconds: 3600
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
        # Drops a vanished client after 10 minutes, as Redis does.
        sysctls:
          - { name: net.ipv4.tcp_keepalive_time, value: "300" }
          - { name: net.ipv4.tcp_keepalive_intvl, value: "100" }
          - { name: net.ipv4.tcp_keepalive_probes, value: "3" }
      affinity:
        podAntiAffinity:
          # No machine has two replicas of a key. Remove this to try the cluster on fewer machines.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: { app.kubernetes.io/name: dynomite-db }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: dynomite-db }
      containers:
        - name: dynomite
          image: registry.invalid/dynomite:0.8.0
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            # Cluster and Sentinel clients get this name, which also resolves in other namespaces.
            - name: DYNOMITE_CONF_ANNOUNCED_LISTEN
              value: $(POD_NAME).dynomite-db-nodes.$(POD_NAMESPACE).svc:8102
            # The name of the member. Don't change it in a running cluster.
            - name: DYNOMITE_CONF_HOST
              value: $(POD_NAME).dynomite-db-nodes
            # Commands in the container find the current token next to this file.
            - name: DYNOMITE_CONF_SERVERS
              value: embedded:/var/lib/dynomite/node.db
            - name: DYNOMITE_CONF_JOIN
              value: dynomite-db-0.dynomite-db-nodes,dynomite-db-1.dynomite-db-nodes,dynomite-db-2.dynomite-db-nodes
            # Cluster clients start at the port 18102.
            - name: DYNOMITE_CONF_STANDALONE_PORT
              value: "true"
            - name: DYNOMITE_CONF_SECRET
              valueFrom: { secretKeyRef: { name: dynomite-db, key: secret } }
            - name: DYNOMITE_CONF_REQUIREPASS
              valueFrom: { secretKeyRef: { name: dynomite-db, key: password } }
            - name: DYNOMITE_CONF_ADMIN_TOKEN
              valueFrom: { secretKeyRef: { name: dynomite-db, key: token } }
          ports:
            - { name: clients, containerPort: 8102 }
            - { name: cluster, containerPort: 18102 }
            - { name: peers, containerPort: 8101 }
            - { name: stats, containerPort: 22222 }
          # A pod responds only after it has loaded its data file.
          startupProbe:
            httpGet: { path: /healthz, port: stats }
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: { path: /healthz, port: stats }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 90
          readinessProbe:
            httpGet: { path: /readyz, port: stats }
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            preStop:
              exec: { command: [/usr/local/bin/dynomite, remove, --if-scaled-down, --timeout=30000] }
          # data_store_maxmemory follows this limit.
          resources:
            requests: { cpu: 500m, memory: 2Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/dynomite }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: tmp
          emptyDir: { sizeLimit: 256Mi }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
