{{- if .Values.backup.restore }}
# Restores the newest backup of backup-cronjob.yaml; dynomite.rdb.1 is the one before. If the cluster has keys, add
# --on-conflict=keep or --on-conflict=replace to the arguments.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-restore
spec:
  backoffLimit: 0
  template:
    metadata:
      # The network policy of the backup admits this label.
      labels: { app.kubernetes.io/name: {{ .Release.Name }}-backup }
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      {{- include "placed" (list . 6) }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: restore
          image: {{ include "image" . }}
          args:
            - restore
            - /backup/dynomite.rdb
            - {{ .Release.Name }}-nodes:22222
            - --state-dir=/tmp
            - --password-file=/secret/password
          env:
            - name: DYNOMITE_ADMIN_TOKEN
              valueFrom: { secretKeyRef: { name: {{ include "secret" . }}, key: token } }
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
          persistentVolumeClaim: { claimName: {{ .Release.Name }}-backup }
        - name: secret
          secret: { secretName: {{ include "secret" . }}, items: [{ key: password, path: password }] }
        - name: tmp
          emptyDir: {}
{{- end }}
