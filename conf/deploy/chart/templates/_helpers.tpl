{{- define "image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{- define "secret" -}}
{{ .Values.existingSecret | default .Release.Name }}
{{- end }}

{{- define "domain" -}}
{{ .Values.domain | default (printf "%s-nodes" .Release.Name) }}
{{- end }}

{{- /* The suffix of the names of the ports that clients may use. */}}
{{- define "tls" -}}
{{ if .Values.tls.issuerRef }}-tls{{ end }}
{{- end }}

{{- define "placement" -}}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{- /* Adds those lines to a pod, with the indentation that is given. */}}
{{- define "placed" -}}
{{- with include "placement" (first .) | trim }}{{ nindent (last $) . }}{{ end }}
{{- end }}
