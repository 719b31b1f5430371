# One StatefulSet per rack: three racks of two nodes, so every key has three replicas. Needs Kubernetes 1.30 or newer.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: dynomite-rack1
  labels: { app.kubernetes.io/name: dynomite, dynomite-rack: rack1 }
spec:
  serviceName: dynomite-nodes
  replicas: 2
  # Numbered from 1, like the nodes in the configuration files.
  ordinals: { start: 1 }
  # Nodes start independently of each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: dynomite, dynomite-rack: rack1 }
  template:
    metadata:
      labels: { app.kubernetes.io/name: dynomite, dynomite-rack: rack1 }
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      # If the cluster has several zones, put each rack into its own with
      # nodeSelector: { topology.kubernetes.io/zone: ... }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: dynomite }
      containers:
        - name: dynomite
          image: ghcr.io/dynomite/dynomite:0.4.0
          args: [-c, /etc/dynomite/dc1-rack1-node$(POD_INDEX).yml]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_INDEX
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            # Gossip announces this name, because the address of a pod changes.
            - name: PUBLIC_HOSTNAME
              value: $(POD_NAME).dynomite-nodes
          ports:
            - { name: clients, containerPort: 8102 }
            - { name: peers, containerPort: 8101 }
            - { name: stats, containerPort: 22222 }
          startupProbe:
            httpGet: { path: /healthz, port: stats }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /healthz, port: stats }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: stats }
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            # Gives Kubernetes time to stop sending new clients to this pod.
            preStop: { sleep: { seconds: 5 } }
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/dynomite, readOnly: true }
            - { name: data, mountPath: /var/lib/dynomite }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: config
          configMap: { name: dynomite }
        - name: tmp
          emptyDir: { sizeLimit: 256Mi }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: dynomite-rack2
  labels: { app.kubernetes.io/name: dynomite, dynomite-rack: rack2 }
spec:
  serviceName: dynomite-nodes
  replicas: 2
  # Numbered from 1, like the nodes in the configuration files.
  ordinals: { start: 1 }
  # Nodes start independently of each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: dynomite, dynomite-rack: rack2 }
  template:
    metadata:
      labels: { app.kubernetes.io/name: dynomite, dynomite-rack: rack2 }
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      # If the cluster has several zones, put each rack into its own with
      # nodeSelector: { topology.kubernetes.io/zone: ... }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: dynomite }
      containers:
        - name: dynomite
          image: ghcr.io/dynomite/dynomite:0.4.0
          args: [-c, /etc/dynomite/dc1-rack2-node$(POD_INDEX).yml]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_INDEX
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            # Gossip announces this name, because the address of a pod changes.
            - name: PUBLIC_HOSTNAME
              value: $(POD_NAME).dynomite-nodes
          ports:
            - { name: clients, containerPort: 8102 }
            - { name: peers, containerPort: 8101 }
            - { name: stats, containerPort: 22222 }
          startupProbe:
            httpGet: { path: /healthz, port: stats }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /healthz, port: stats }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: stats }
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            # Gives Kubernetes time to stop sending new clients to this pod.
            preStop: { sleep: { seconds: 5 } }
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/dynomite, readOnly: true }
            - { name: data, mountPath: /var/lib/dynomite }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: config
          configMap: { name: dynomite }
        - name: tmp
          emptyDir: { sizeLimit: 256Mi }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: dynomite-rack3
  labels: { app.kubernetes.io/name: dynomite, dynomite-rack: rack3 }
spec:
  serviceName: dynomite-nodes
  replicas: 2
  # Numbered from 1, like the nodes in the configuration files.
  ordinals: { start: 1 }
  # Nodes start independently of each other.
  podManagementPolicy: Parallel
  selector:
    matchLabels: { app.kubernetes.io/name: dynomite, dynomite-rack: rack3 }
  template:
    metadata:
      labels: { app.kubernetes.io/name: dynomite, dynomite-rack: rack3 }
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      # If the cluster has several zones, put each rack into its own with
      # nodeSelector: { topology.kubernetes.io/zone: ... }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app.kubernetes.io/name: dynomite }
      containers:
        - name: dynomite
          image: ghcr.io/dynomite/dynomite:0.4.0
          args: [-c, /etc/dynomite/dc1-rack3-node$(POD_INDEX).yml]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_INDEX
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            # Gossip announces this name, because the address of a pod changes.
            - name: PUBLIC_HOSTNAME
              value: $(POD_NAME).dynomite-nodes
          ports:
            - { name: clients, containerPort: 8102 }
            - { name: peers, containerPort: 8101 }
            - { name: stats, containerPort: 22222 }
          startupProbe:
            httpGet: { path: /healthz, port: stats }
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet: { path: /healthz, port: stats }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: stats }
            periodSeconds: 5
            timeoutSeconds: 3
          lifecycle:
            # Gives Kubernetes time to stop sending new clients to this pod.
            preStop: { sleep: { seconds: 5 } }
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: config, mountPath: /etc/dynomite, readOnly: true }
            - { name: data, mountPath: /var/lib/dynomite }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: config
          configMap: { name: dynomite }
        - name: tmp
          emptyDir: { sizeLimit: 256Mi }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 10Gi }
