{{- /* An upgrade must not undo a failover or a drain, so it repeats the commands only if they have changed. */}}
{{- $name := printf "%s-homes" .Release.Name }}
{{- $applied := dig "data" "homes" "" (lookup "v1" "ConfigMap" .Release.Namespace $name) }}
{{- if and .Values.homes (or .Release.IsInstall (ne $applied (toJson .Values.homes))) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # The regions may still be joining.
  backoffLimit: 10
  template:
    metadata:
      labels: { app.kubernetes.io/name: {{ $name }} }
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      {{- include "placed" (list . 6) }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: { type: RuntimeDefault }
      {{- range $index, $arguments := append .Values.homes "--list" }}
      {{- if eq $index 0 }}
      initContainers:
      {{- else if eq $index (len $.Values.homes) }}
      containers:
      {{- end }}
        - name: home-{{ $index }}
          image: {{ include "image" $ }}
          args: {{ concat (list "home") (splitList " " $arguments | compact) (list (printf "%s-nodes:22222" $.Release.Name)) | toJson }}
          env:
            - name: DYNOMITE_ADMIN_TOKEN
              valueFrom: { secretKeyRef: { name: {{ include "secret" $ }}, key: token } }
          resources:
            requests: { cpu: 50m, memory: 256Mi }
            limits: { memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
      {{- end }}
---
# Written when the job has succeeded.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  annotations:
    helm.sh/hook: post-install,post-upgrade
    helm.sh/hook-weight: "1"
data:
  homes: {{ toJson .Values.homes | quote }}
{{- end }}
