# Generated from conf/deploy/chart by `deno task manifests`. In your copy, set the name of your image.
# Headless: gives each pod a name, such as dynomite-db-0.dynomite-db-nodes, by which nodes connect to each other. Pods that
# aren't ready have one too, because a node connects to the others before it is ready.
apiVersion: v1
kind: Service
metadata:
  name: dynomite-db-nodes
  labels: { app.kubernetes.io/name: dynomite-db }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app.kubernetes.io/name: dynomite-db }
  ports:
    - { name: peers, port: 8101, targetPort: peers }
    - { name: stats, port: 22222, targetPort: stats }
---
# For clients. Routes to all pods that are ready (/readyz), since any node accepts requests for any key.
apiVersion: v1
kind: Service
metadata:
  name: dynomite-db
  labels: { app.kubernetes.io/name: dynomite-db }
spec:
  selector: { app.kubernetes.io/name: dynomite-db }
  ports:
    - { name: clients, port: 8102, targetPort: clients }
    - { name: cluster, port: 18102, targetPort: cluster }
