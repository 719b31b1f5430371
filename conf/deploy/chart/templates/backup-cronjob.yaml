{{- if .Values.backup.nightly }}
# A nightly backup of the cluster in kubernetes/. The volume {{ .Release.Name }}-backup keeps the last three.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      template:
        metadata:
          labels: { app.kubernetes.io/name: {{ .Release.Name }}-backup }
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          {{- include "placed" (list . 10) }}
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile: { type: RuntimeDefault }
          containers:
            - name: backup
              image: {{ include "image" . }}
              args: [
                backup,
                /backup/dynomite.rdb,
                "{{ .Release.Name }}-nodes:22222",
                --keep=3,
                --password-file=/secret/password,
              ]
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
                - { name: backup, mountPath: /backup }
                - { name: secret, mountPath: /secret, readOnly: true }
                - { name: tmp, mountPath: /tmp }
          volumes:
            - name: backup
              persistentVolumeClaim: { claimName: {{ .Release.Name }}-backup }
            - name: secret
              secret: { secretName: {{ include "secret" . }}, items: [{ key: password, path: password }] }
            - name: tmp
              emptyDir: { sizeLimit: 256Mi }
---
# Room for four backups: the last three stay until the next one is complete.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-backup
  annotations: { helm.sh/resource-policy: keep }
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests: { storage: {{ .Values.backup.storage }} }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-backup
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: {{ .Release.Name }} }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: {{ .Release.Name }}-backup }
      ports:
        - { port: clients }
        - { port: stats }
{{- end }}
