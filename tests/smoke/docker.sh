#!/usr/bin/env bash
# Runs the image alone and with the Compose files, and removes its containers and volumes again. The ports of
# compose.yaml must be free.
#
#     docker build --tag dynomite . && bash tests/smoke/docker.sh dynomite
image=${1:?expected the image}
. "$(dirname "$0")/common.sh"
name=dynomite-smoke-$$

compose() { docker compose --project-name $name -f "$work/compose.yaml" -f "$work/compose-backup.yaml" "$@"; }
show_logs() { docker logs --tail 50 $name; compose logs --tail 50; }
clean_up() { { docker rm --force --volumes $name; docker volume rm $name; compose down --volumes --timeout 0; } &>/dev/null; }
begin
for file in compose compose-backup; do sed "s#dynomite:local#$image#" "$deploy/$file.yaml" >"$work/$file.yaml"; done
printf '%s\n' "SECRET=$secret" "PASSWORD=$password" "TOKEN=$token" >"$work/.env"

run() {
  docker run --detach --name $name --publish 127.0.0.1:8102:8102 --volume $name:/var/lib/dynomite --memory 768m \
    --ulimit nofile=1024:16384 --health-interval 2s "$image" "$@" >/dev/null
}
passes_check() { eventually '^healthy$' docker inspect --format '{{.State.Health.Status}}' $name; }
# stop CODE: SIGTERM must end the container with this exit code, before Docker kills it.
stop() {
  docker stop -t 30 $name >/dev/null
  expect "^$1\$" docker inspect --format '{{.State.ExitCode}}' $name
  docker rm $name >/dev/null
}

step "a flag adds to the image's configuration, and the limit of open files is raised"
run --password "$password"
passes_check
expect OK client 127.0.0.1:8102 SET city Lisbon
expect '^10000$' client 127.0.0.1:8102 CONFIG GET maxclients
stop 0
run --password "$password"
passes_check
expect '^Lisbon$' client 127.0.0.1:8102 GET city
stop 0
docker volume rm $name >/dev/null

step "the README's flags pass the health check"
run --host a.example --data node.db --secret "$secret" --standalone-port
passes_check
stop 0

step "as PID 1, a waiting node and a command stop on SIGTERM"
docker volume rm $name >/dev/null
run --host 127.0.0.1 --join 127.0.0.2 --secret "$secret"
eventually "waiting to join" docker logs $name
stop 0
run healthcheck --wait 600
# The command prints nothing while it waits. Its runtime has started once a later one, the image's check, has ended.
eventually "can't reach" docker inspect --format '{{json .State.Health.Log}}' $name
stop 143

step "the nodes of compose.yaml form a cluster"
compose --progress quiet up --no-build --detach --wait --wait-timeout 300 node1 node2 node3
dynomite() { compose exec -T node1 dynomite "$@" </dev/null; }
healthy 3 dynomite
expect OK client 127.0.0.1:8102 SET city Porto
start_writer "127.0.0.1:8102 127.0.0.1:8112 127.0.0.1:8122"

step "one node is killed, and another restarted"
compose --progress quiet kill node2
compose --progress quiet start node2
healthy 3 dynomite
compose --progress quiet restart node3
healthy 3 dynomite

step "the continuous backup"
compose --progress quiet up --no-build --detach backup
eventually "archive is restorable" compose logs backup
check_writer

step "all containers stop cleanly, and new ones find the data"
compose --progress quiet stop
expect '^0(.0){3}$' compose ps --all --format '{{.ExitCode}}'
compose --progress quiet down
compose --progress quiet up --no-build --detach --wait --wait-timeout 300 node1 node2 node3
expect '^Porto$' client 127.0.0.1:8122 GET city
