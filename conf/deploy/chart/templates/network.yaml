# Restricts each port:
#   peers    only nodes, because the port gives access to all data
#   clients  pods with the label dynomite-client: "true", in this namespace or in one with the same label
#   stats    pods of the namespace {{ .Values.monitoring.namespace }}
# The ranges are for DYNOMITE_CONF_WORKERS. If your network plugin ignores endPort, list the port of each worker.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels: { app.kubernetes.io/name: {{ .Release.Name }} }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: {{ .Release.Name }} }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: {{ .Release.Name }} }
        {{- range .Values.peersFrom }}
        - {{ toJson . }}
        {{- end }}
      ports:
        - { port: peers }
        - { port: 8202, endPort: 8328 }
    - from:
        - podSelector:
            matchLabels: { dynomite-client: "true" }
        - namespaceSelector:
            matchLabels: { dynomite-client: "true" }
          podSelector:
            matchLabels: { dynomite-client: "true" }
      ports:
        {{- if .Values.tls.issuerRef }}
        - { port: clients-tls }
        - { port: cluster-tls }
        - { port: 18444, endPort: 18570 }
        {{- else }}
        - { port: clients }
        - { port: cluster }
        - { port: 18103, endPort: 18229 }
        {{- end }}
    - from:
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: {{ .Values.monitoring.namespace }} }
        {{- if .Values.homes }}
        - podSelector:
            matchLabels: { app.kubernetes.io/name: {{ .Release.Name }}-homes }
        {{- end }}
      ports:
        - { port: stats }
