{{- if .Values.backup.continuous }}
# A continuous backup of the cluster in kubernetes/. The Secret {{ .Release.Name }}-archive has ARCHIVE, which is s3://bucket/path
# or a folder in /backup, and the AWS_* variables. For a pod's own credentials, set serviceAccountName instead of keys.
# To encrypt the archive, add --recipient=age1... to the arguments.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-archive
spec:
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels: { app.kubernetes.io/name: {{ .Release.Name }}-archive }
  template:
    metadata:
      labels: { app.kubernetes.io/name: {{ .Release.Name }}-archive }
    spec:
      automountServiceAccountToken: false
      {{- with .Values.backup.serviceAccountName }}
      serviceAccountName: {{ . }}
      {{- end }}
      {{- include "placed" (list . 6) }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: backup
          image: {{ include "image" . }}
          args:
            - backup
            - --follow
            - $(ARCHIVE)
            - {{ .Release.Name }}-nodes:22222
            - --retain={{ .Values.backup.retain }}
            - --state-dir=/backup
            - --password-file=/secret/password
            {{- range .Values.backup.flags }}
            - {{ quote . }}
            {{- end }}
          envFrom:
            - secretRef: { name: {{ .Release.Name }}-archive }
          env:
            - name: ARCHIVE
              valueFrom: { secretKeyRef: { name: {{ .Release.Name }}-archive, key: ARCHIVE } }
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
          persistentVolumeClaim: { claimName: {{ .Release.Name }}-archive }
        - name: secret
          secret: { secretName: {{ include "secret" . }}, items: [{ key: password, path: password }] }
        - name: tmp
          emptyDir: { sizeLimit: 256Mi }
---
# Room for --spool-size, which holds the changes while the store is down.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ .Release.Name }}-archive
  annotations: { helm.sh/resource-policy: keep }
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.storageClass }}
  storageClassName: {{ . }}
  {{- end }}
  resources:
    requests: { storage: 5Gi }
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-archive
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: {{ .Release.Name }} }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: {{ .Release.Name }}-archive }
      ports:
        - { port: clients }
        - { port: stats }
{{- end }}
