#!/usr/bin/env bash
# Installs the Helm chart three times, as the regions eu, us and ap, each in a new namespace of kubectl's current
# cluster. While a client in ap writes, it upgrades, drains and loses the home. One machine is enough, and five volumes.
#
#     bash tests/smoke/regions.sh IMAGE [IMAGE_WITH_BASH]
image=${1:?expected the image}
client_image=${2:-debian:13-slim}
. "$(dirname "$0")/common.sh"
prefix=dynomite-smoke-$RANDOM
regions=(eu us ap)

k() { kubectl --namespace "$prefix-$1" "${@:2}"; }
dynomite() { k ap exec db-0 -- dynomite "$@"; }
domain() { echo "db-nodes.$prefix-$1.svc"; }
release() {
  helm upgrade --install db "$deploy/chart" --namespace "$prefix-$1" --wait --timeout 10m --values "$work/values.yaml" \
    --set "region=$1,domain=$(domain "$1")" "${@:2}" >/dev/null
}
show_logs() {
  for region in "${regions[@]}"; do
    k "$region" get pods
    k "$region" logs --all-containers --ignore-errors --prefix --tail 25 --selector app.kubernetes.io/name
  done
}
clean_up() {
  for region in "${regions[@]}"; do kubectl delete namespace "$prefix-$region" --wait=false; done
} >/dev/null

cat >"$work/values.yaml" <<END
image: { repository: "${image%:*}", tag: "${image##*:}" }
onePodPerMachine: false
cpu: 50m
memory: 1Gi
merge: ["session:"]
peersFrom: [{ namespaceSelector: { matchLabels: { smoke: $prefix } } }]
END
begin
for region in "${regions[@]}"; do
  kubectl create namespace "$prefix-$region"
  kubectl label namespace "$prefix-$region" pod-security.kubernetes.io/enforce=restricted smoke=$prefix
  k "$region" create secret generic db --from-literal "secret=$secret" --from-literal "password=$password" \
    --from-literal "token=$token"
done >/dev/null

step "three releases form one cluster"
last=(--set "replicas=1,join={$(domain eu)}" --set-json 'homes=["--all eu --then us,ap"]')
release eu
release us --set "replicas=1,join={$(domain eu)}"
release ap "${last[@]}"
k ap run client --image "$client_image" --labels dynomite-client=true --overrides '{"spec": {
  "terminationGracePeriodSeconds": 1,
  "securityContext": {"runAsNonRoot": true, "runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"}},
  "containers": [{"name": "client", "image": "'"$client_image"'", "command": ["sleep", "infinity"],
    "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}]}}' >/dev/null
k ap wait --for condition=ready pod/client --timeout 300s >/dev/null
is_healthy() { eventually ^healthy k eu exec db-0 -- dynomite status; }
home_is() { eventually "\"home\":\"$1\"" dynomite home --list --json; }
home_is eu
expect "session:" dynomite home --list
is_healthy
client_prefix=(k ap exec --stdin client --)
start_writer db:8102

step "an upgrade of the home"
release eu --set options.slowlog_max_len=256
k eu rollout status statefulset db --timeout 600s >/dev/null
is_healthy

step "the home is drained, and returns"
expect "safe to switch eu off" dynomite drain eu
home_is us
release ap "${last[@]}"
home_is us
dynomite drain eu --undo >/dev/null
home_is eu
is_healthy

step "the home is lost"
k eu scale statefulset db --replicas 0 >/dev/null
k eu delete pods --all --grace-period 1 >/dev/null
home_is us
check_writer
