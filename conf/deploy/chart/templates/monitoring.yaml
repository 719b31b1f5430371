{{- $values := .Values.monitoring }}
{{- if $values.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson $values.labels }}
spec:
  selector:
    matchLabels: { app.kubernetes.io/name: {{ .Release.Name }} }
  endpoints:
    - port: stats
      authorization:
        credentials: { name: {{ include "secret" . }}, key: token }
      # The alerts expect this job, and an instance that survives a restart.
      relabelings:
        - { targetLabel: job, replacement: dynomite }
        - { targetLabel: instance, sourceLabels: [pod, namespace], separator: . }
{{- end }}
{{- if $values.alerts }}
{{- $rules := .Files.Get "alerts.yml" }}
{{- with $values.runbookUrl }}
{{- $rules = replace "runbook: docs/operate/alerts.md" (print "runbook_url: " .) $rules }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{ toJson $values.labels }}
spec: {{ $rules | fromYaml | toYaml | nindent 2 }}
{{- end }}
