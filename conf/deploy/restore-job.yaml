# Generated from conf/deploy/chart by `deno task manifests`. In your copy, set the name of your image.
# Restores the newest backup of backup-cronjob.yaml; dynomite.rdb.1 is the one before. If the cluster has keys, add
# --on-conflict=keep or --on-conflict=replace to the arguments.
apiVersion: batch/v1
kind: Job
metadata:
  name: dynomite-db-restore
spec:
  backoffLimit: 0
  template:
    metadata:
      # The network policy of the backup admits this label.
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
        - name: restore
          image: registry.invalid/dynomite:0.8.0
          args:
            - restore
            - /backup/dynomite.rdb
            - dynomite-db-nodes:22222
            - --state-dir=/tmp
            - --password-file=/secret/password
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
            - { name: backup, mountPath: /backup, readOnly: true }
            - { name: secret, mountPath: /secret, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: backup
          persistentVolumeClaim: { claimName: dynomite-db-backup }
        - name: secret
          secret: { secretName: dynomite-db, items: [{ key: password, path: password }] }
        - name: tmp
          emptyDir: {}
