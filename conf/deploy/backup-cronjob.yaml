# Generated from conf/deploy/chart by `deno task manifests`. In your copy, set the name of your image.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: dynomite-db-backup
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: dynomite-db }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: dynomite-db-backup }
      ports:
        - { port: clients }
        - { port: stats }
---
# Room for four backups: the last three stay until the next one is complete.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: dynomite-db-backup
  annotations: { helm.sh/resource-policy: keep }
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: { storage: 10Gi }
---
# A nightly backup of the cluster in kubernetes/. The volume dynomite-db-backup keeps the last three.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: dynomite-db-backup
spec:
  schedule: "0 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: { app.kubernetes.io/name: dynomite-db-backup }
        spec:
          restartPolicy: Never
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
              args: [
                backup,
                /backup/dynomite.rdb,
                "dynomite-db-nodes:22222",
                --keep=3,
                --password-file=/secret/password,
              ]
              env:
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
              persistentVolumeClaim: { claimName: dynomite-db-backup }
            - name: secret
              secret: { secretName: dynomite-db, items: [{ key: password, path: password }] }
            - name: tmp
              emptyDir: { sizeLimit: 256Mi }
