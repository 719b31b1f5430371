# What the smoke tests share. They run the files of conf/deploy with the real tools: see docs/internals/testing.md.
set -euo pipefail
smoke=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
deploy=$smoke/../../conf/deploy
work=$(mktemp -d)
random() { od -An -N20 -tx1 /dev/urandom | tr -d ' \n'; }
secret=$(random) password=$(random) token=$(random)

step() { printf '== %3d s: %s\n' $SECONDS "$1"; }
fail() { echo "failed: $1" >&2 && exit 1; }

# prints PATTERN COMMAND...: true if the command succeeds, and its output matches. Sets $output.
prints() { output=$("${@:2}" 2>&1) && [[ $output =~ $1 ]]; }
expect() { prints "$@" || fail "expected /$1/ from ${*:2}, got: $output"; }
eventually() {
  local end=$((SECONDS + 180))
  until prints "$@"; do
    ((SECONDS < end)) || fail "expected /$1/ from ${*:2}, got: $output"
    sleep 1
  done
}
healthy() { eventually "^healthy: dc1 has $1 " "${@:2}" status; }

# client ADDRESSES [COMMAND...] runs client.sh. A test sets $client_prefix to run it somewhere else.
client_prefix=()
client() { "${client_prefix[@]}" bash -c "$(cat "$smoke/client.sh")" client "$password" "$@"; }

# Keys are written from start_writer to check_writer, which fails if an acknowledged one is lost.
start_writer() {
  mkfifo "$work/writer"
  client "$1" <"$work/writer" &
  writer=$!
  exec 9>"$work/writer"
}
check_writer() {
  step "every acknowledged write is there"
  echo stop >&9
  wait $writer
}

# Each test defines show_logs and clean_up, and calls this before it creates anything.
begin() { trap 'finish $?' EXIT; }
finish() {
  set +e
  exec 9>&-
  [ "$1" = 0 ] || show_logs
  clean_up
  rm -rf "$work"
  [ "$1" != 0 ] || step passed
}
