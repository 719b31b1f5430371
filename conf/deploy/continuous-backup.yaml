# Generated from conf/deploy/chart by `deno task manifests`. In your copy, set the name of your image.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: dynomite-db-archive
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: dynomite-db }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: dynomite-db-archive }
      ports:
        - { port: clients }
        - { port: stats }
---
# Room for --spool-size, which holds the changes while the store is down.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: dynomite-db-archive
  annotations: { helm.sh/resource-policy: keep }
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 5Gi }
---
# A continuous backup of the cluster in kubernetes/. The Secret dynomite-db-archive has ARCHIVE, which is s3://bucket/path
# or a folder in /backup, and the AWS_* variables. For a pod's own credentials, set serviceAccountName instead of keys.
# To encrypt the archive, add --recipient=age1... to the arguments.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: dynomite-db-archive
spec:
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels: { app.kubernetes.io/name: dynomite-db-archive }
  template:
    metadata:
      labels: { app.kubernetes.io/name: dynomite-db-archive }
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: backup
          image: registry.invalid/dynomite:0.8.0
          args:
            - backup
            - --follow
            - $(ARCHIVE)
            - dynomite-db-nodes:22222
            - --retain=7d
            - --state-dir=/backup
            - --password-file=/secret/password
          envFrom:
            - secretRef: { name: dynomite-db-archive }
          env:
            - name: ARCHIVE
              valueFrom: { secretKeyRef: { name: dynomite-db-archive, key: ARCHIVE } }
            - name: DYNOMITE_ADMIN_TOKEN
              valueFrom: { secretKeyRef: { name: dynomite-db, key: token } }
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: backup, mountPath: /backup }
            - { name: secret, mountPath: /secret, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: backup
          persistentVolumeClaim: { claimName: dynomite-db-archive }
        - name: secret
          secret: { secretName: dynomite-db, items: [{ key: password, path: password }] }
        - name: tmp
          emptyDir: { sizeLimit: 256Mi }
