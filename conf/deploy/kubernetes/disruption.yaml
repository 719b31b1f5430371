# Generated from conf/deploy/chart by `deno task manifests`. In your copy, set the name of your image.
# Evicts one pod at a time, so that two of the three replicas of every key stay available.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: dynomite-db
  labels: { app.kubernetes.io/name: dynomite-db }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app.kubernetes.io/name: dynomite-db }
