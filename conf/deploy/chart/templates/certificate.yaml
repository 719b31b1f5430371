{{- with .Values.tls.issuerRef }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $.Release.Name }}
spec:
  secretName: {{ $.Release.Name }}-tls
  issuerRef: {{ toJson . }}
  dnsNames:
    - {{ $.Release.Name }}
    - {{ $.Release.Name }}.{{ $.Release.Namespace }}
    - {{ $.Release.Name }}.{{ $.Release.Namespace }}.svc
    - "*.{{ $.Release.Name }}-nodes.{{ $.Release.Namespace }}.svc"
    {{- range $.Values.tls.dnsNames }}
    - {{ quote . }}
    {{- end }}
{{- end }}
