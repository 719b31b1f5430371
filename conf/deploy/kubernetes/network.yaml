# Generated from conf/deploy/chart by `deno task manifests`. In your copy, set the name of your image.
# Restricts each port:
#   peers    only nodes, because the port gives access to all data
#   clients  pods with the label dynomite-client: "true", in this namespace or in one with the same label
#   stats    pods of the namespace monitoring
# The ranges are for DYNOMITE_CONF_WORKERS. If your network plugin ignores endPort, list the port of each worker.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: dynomite-db
  labels: { app.kubernetes.io/name: dynomite-db }
spec:
  podSelector:
    matchLabels: { app.kubernetes.io/name: dynomite-db }
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: { app.kubernetes.io/name: dynomite-db }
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
        - { port: clients }
        - { port: cluster }
        - { port: 18103, endPort: 18229 }
    - from:
        - namespaceSelector:
            matchLabels: { kubernetes.io/metadata.name: monitoring }
      ports:
        - { port: stats }
