# A Redis client that needs only Bash, so that it also runs in a pod. ADDRESSES are HOST:PORT, separated by spaces.
#
#     client.sh PASSWORD ADDRESSES COMMAND...   prints the reply
#     client.sh PASSWORD ADDRESSES              writes keys until it reads a line, then reads the acknowledged ones back
password=$1
read -ra addresses <<<"$2"
turn=0
trap '' PIPE

# Sets $reply. Fails after an error or 5 s of silence.
call() {
  reply="no reply"
  printf '%s\r\n' "$*" 2>/dev/null >&3 && read -rt 5 -u 3 reply 2>/dev/null || return
  reply=${reply%$'\r'}
  # Skip to the last line of a string, or of an array of strings.
  local lines=0
  case $reply in \$[0-9]*) lines=1 ;; \**) lines=$((2 * ${reply:1})) ;; esac
  while ((lines--)); do read -rt 5 -u 3 reply || return; done
  reply=${reply%$'\r'}
  [[ $reply != -* ]]
}
connect_to_next() {
  local address=${addresses[turn++ % ${#addresses[@]}]}
  exec 3>&-
  reply="can't connect to $address"
  { exec 3<>"/dev/tcp/${address%:*}/${address#*:}"; } 2>/dev/null && call AUTH "$password"
}
# A node that has just restarted may not serve yet.
call_any() {
  local end=$((SECONDS + 60))
  until call "$@"; do
    ((SECONDS < end)) || { echo "$* failed: $reply" && exit 1; }
    sleep 0.2
    connect_to_next
  done
}

if (($# > 2)); then
  connect_to_next && call "${@:3}"
  status=$?
  echo "$reply"
  exit $status
fi

acknowledged=() errors=0 gap=0 last=$SECONDS
connect_to_next
for ((n = 0; ; n++)); do
  read -rt 0.02 _
  case $? in 0) break ;; 1) exit 1 ;; esac
  if call SET "smoke:$n" $n; then
    acknowledged+=($n)
    gap=$((SECONDS - last > gap ? SECONDS - last : gap)) last=$SECONDS
  else
    errors=$((errors + 1))
    connect_to_next
  fi
done
call_any SET smoke:last 1
lost=0
for n in "${acknowledged[@]}"; do
  call_any GET "smoke:$n"
  [ "$reply" = "$n" ] || lost=$((lost + 1))
done
echo "${#acknowledged[@]} acknowledged, $lost lost, $errors failed, longest gap $gap s"
((lost == 0 && ${#acknowledged[@]} >= 100))
