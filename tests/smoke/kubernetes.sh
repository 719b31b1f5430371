#!/usr/bin/env bash
# Runs the manifests in a new namespace of kubectl's current cluster, under Pod Security "restricted", and deletes it
# again. The cluster must be able to get both images, and to provide six volumes. One machine is enough.
#
#     bash tests/smoke/kubernetes.sh IMAGE [IMAGE_WITH_BASH]
image=${1:?expected the image}
client_image=${2:-debian:13-slim}
. "$(dirname "$0")/common.sh"
namespace=dynomite-smoke-$RANDOM

k() { kubectl --namespace $namespace "$@"; }
show_logs() {
  k get pods
  k events | tail -n 30
  k logs --prefix --tail 40 --selector app.kubernetes.io/name
}
delete_namespace() {
  kubectl delete namespace $namespace --wait=false
  eventually '^$' k get pods --output name
  # Kubernetes would look at the namespace again only after half of the pods' grace period, unless it changes.
  kubectl annotate namespace $namespace "smoke=$SECONDS" --overwrite 2>/dev/null || true
  eventually '^$' kubectl get namespace $namespace --ignore-not-found
} >/dev/null
clean_up() { ! kubectl get namespace $namespace &>/dev/null || (delete_namespace); }
kubectl create namespace $namespace
begin
kubectl label namespace $namespace pod-security.kubernetes.io/enforce=restricted

# Applies files of conf/deploy, made to fit on one small machine.
apply() {
  for file; do
    sed -E "s#registry.invalid/[^ ]+#$image#; /^      affinity:/,+6d; s/requests: \{ cpu.*/requests: { cpu: 50m, memory: 256Mi }/" \
      "$file" | k apply --validate=strict -f - >/dev/null
  done
}
dynomite() { k exec dynomite-db-0 -- dynomite "$@"; }
completes() { eventually '^1$' k get job "$1" --output 'jsonpath={.status.succeeded}'; }

step "the StatefulSet forms a cluster"
k create secret generic dynomite-db --from-literal "secret=$secret" --from-literal "password=$password" \
  --from-literal "token=$token" >/dev/null
apply "$deploy"/kubernetes/*.yaml
k apply -f - >/dev/null <<END
apiVersion: v1
kind: Pod
metadata: { name: client, labels: { dynomite-client: "true" } }
spec:
  terminationGracePeriodSeconds: 1
  securityContext: { runAsNonRoot: true, runAsUser: 65532, seccompProfile: { type: RuntimeDefault } }
  containers:
    - name: client
      image: $client_image
      command: [sleep, infinity]
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
END
k rollout status statefulset dynomite-db --timeout 300s >/dev/null
k wait --for condition=ready pod/client --timeout 300s >/dev/null
healthy 3 dynomite
client_prefix=(k exec --stdin client --)
service=dynomite-db:8102
eventually OK client $service SET city Lisbon </dev/null
start_writer $service

step "a rollout"
k rollout restart statefulset dynomite-db >/dev/null
k rollout status statefulset dynomite-db --timeout 300s >/dev/null
healthy 3 dynomite

step "a fourth pod joins and leaves"
k scale statefulset dynomite-db --replicas 4 >/dev/null
healthy 4 dynomite
k scale statefulset dynomite-db --replicas 3 >/dev/null
k wait --for delete pod/dynomite-db-3 --timeout 300s >/dev/null
healthy 3 dynomite

step "both kinds of backup"
apply "$deploy/backup-cronjob.yaml"
k create job now --from cronjob/dynomite-db-backup >/dev/null
completes now
k create secret generic dynomite-db-archive --from-literal ARCHIVE=/backup/archive >/dev/null
apply "$deploy/continuous-backup.yaml"
eventually "archive is restorable" k logs deployment/dynomite-db-archive
check_writer

step "a restore from the job's volume, and one through a pipe"
k exec dynomite-db-0 -- dynomite backup - >"$work/dynomite.rdb"
expect OK client $service FLUSHALL </dev/null
apply "$deploy/restore-job.yaml"
completes dynomite-db-restore
expect '^Lisbon$' client $service GET city </dev/null
expect OK client $service FLUSHALL </dev/null
k exec --stdin dynomite-db-0 -- dynomite restore - <"$work/dynomite.rdb"
expect '^Lisbon$' client $service GET city </dev/null

step "the pods of a deleted StatefulSet stop, although they have no quorum left"
k delete statefulset dynomite-db --cascade=foreground --timeout 120s >/dev/null

step "so do the pods of a deleted namespace"
apply "$deploy/kubernetes/nodes.yaml"
k rollout status statefulset dynomite-db --timeout 300s >/dev/null
delete_namespace
