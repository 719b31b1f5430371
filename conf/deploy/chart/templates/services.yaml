# Headless: gives each pod a name, such as {{ .Release.Name }}-0.{{ .Release.Name }}-nodes, by which nodes connect to each other. Pods that
# aren't ready have one too, because a node connects to the others before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: { app.kubernetes.io/name: {{ .Release.Name }} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: {{ .Release.Name }} }
  ports:
    - { name: peers, port: 8101, targetPort: peers }
    - { name: stats, port: 22222, targetPort: stats }
---
# For clients. Routes to all pods that are ready (/readyz), since any node accepts requests for any key.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: { app.kubernetes.io/name: {{ .Release.Name }} }
spec:
  selector: { app.kubernetes.io/name: {{ .Release.Name }} }
  ports:
    - { name: clients, port: 8102, targetPort: clients{{ include "tls" . }} }
    - { name: cluster, port: 18102, targetPort: cluster{{ include "tls" . }} }
