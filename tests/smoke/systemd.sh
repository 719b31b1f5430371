#!/usr/bin/env bash
# Runs three copies of the units on loopback addresses, under other names and paths, and removes them again.
#
#     sudo bash tests/smoke/systemd.sh dist/dynomite
executable=${1:?expected the executable}
. "$(dirname "$0")/common.sh"
# The sandbox of the units hides /tmp and /home.
folder=/opt/dynomite-smoke
units=/run/systemd/system
[ ! -e $folder ] || fail "$folder exists; is another smoke test running?"

show_logs() { journalctl --no-pager --since "@$started" --lines 150 --unit 'dynomite-smoke-*'; }
clean_up() {
  systemctl stop 'dynomite-smoke-*'
  systemctl reset-failed 'dynomite-smoke-*'
  rm -rf $folder $units/dynomite-smoke-* /var/lib/{,private/}dynomite-smoke-*
  systemctl daemon-reload
}
started=$(date +%s)
begin

# localize N: makes a file of conf/deploy that of node N.
localize() {
  sed -E "s#(StateDirectory=|/var/lib/)dynomite#&-smoke-$1#; s#dynomite\.service#dynomite-smoke-$1.service#
    s#/usr/local/bin/#$folder/#; s#/etc/dynomite/#$folder/$1/#g; s#\[::\]#127.0.0.1$1#"
}
install -D -m 755 "$executable" $folder/dynomite
for n in 1 2 3; do
  localize $n <"$deploy/container.yml" | install -D -m 644 /dev/stdin $folder/$n/dynomite.yml
  printf 'DYNOMITE_CONF_%s\n' HOST=127.0.0.1$n JOIN=127.0.0.11,127.0.0.12,127.0.0.13 STANDALONE_PORT=true \
    "SECRET=$secret" "REQUIREPASS=$password" "ADMIN_TOKEN=$token" | install -m 600 /dev/stdin $folder/$n/environment
  localize $n <"$deploy/dynomite.service" >$units/dynomite-smoke-$n.service
done
for job in backup continuous-backup; do localize 1 <"$deploy/dynomite-$job.service" >$units/dynomite-smoke-1-$job.service; done
systemctl daemon-reload

dynomite() { DYNOMITE_ADMIN_TOKEN=$token $folder/dynomite "$@" 127.0.0.11:22222; }
log_of_run() { journalctl --output cat "_SYSTEMD_INVOCATION_ID=$(systemctl show --value -p InvocationID "$1")"; }
node=dynomite-smoke-1
conf=$folder/1/dynomite.yml

step "a node that waits for its peers counts as started, and stops cleanly"
timeout 60 systemctl start $node
systemctl stop $node
expect '^success$' systemctl show --value -p Result $node

step "three nodes form a cluster"
for n in 1 2 3; do timeout 60 systemctl start dynomite-smoke-$n; done
healthy 3 dynomite
start_writer "127.0.0.11:8102 127.0.0.12:8102 127.0.0.13:8102"

step "a reload right after a restart"
systemctl restart $node
systemctl reload $node
eventually "configuration reloaded" log_of_run $node
healthy 3 dynomite

step "a reload of an invalid file fails, and the node keeps running"
pid=$(systemctl show --value -p MainPID $node)
echo "  timeout: soon" >>$conf
systemctl reload $node 2>/dev/null && fail "the reload succeeded"
sed -i '$d' $conf
systemctl reload $node
expect "^$pid\$" systemctl show --value -p MainPID $node

step "a killed node is restarted"
systemctl kill --signal KILL dynomite-smoke-2
eventually '^1$' systemctl show --value -p NRestarts dynomite-smoke-2
eventually '^active$' systemctl is-active dynomite-smoke-2
healthy 3 dynomite

step "both kinds of backup"
systemctl start $node-backup
expect '\.rdb$' ls /var/lib/$node-backup/
systemctl start $node-continuous-backup
eventually "archive is restorable" log_of_run $node-continuous-backup
check_writer

step "the units stop cleanly"
for unit in $node-continuous-backup $node dynomite-smoke-3; do
  systemctl stop $unit
  expect '^success$' systemctl show --value -p Result $unit
done

step "a start fails if the client port is taken"
sed -i 's/127.0.0.11:8102/127.0.0.12:8102/' $conf
systemctl start $node 2>/dev/null && fail "the start succeeded"
eventually "failed to start.*already in use" journalctl --output cat --since "@$started" --unit $node
