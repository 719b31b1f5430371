#!/bin/sh
# Copies the data files of a running node: copy-data-file.sh /var/lib/dynomite/node.db /backup/monday
#
# The node only appends to its files, renames them, and deletes old ones. Hard links preserve a snapshot while the files
# are copied. The last file may end within a write, which a node removes when it starts.
set -eu
umask 077

# While a segment begins, the name briefly passes from one file to DATA_FILE.next.
if [ $# -ne 2 ] || { [ ! -f "$1" ] && [ ! -f "$(realpath "$1").next" ] && [ ! -f "$1" ]; }; then
  echo "usage: $0 DATA_FILE NEW_FOLDER" >&2
  exit 2
fi
file=$(realpath "$1") target=$2
if grep -qs '"workers": \[' "$file.cluster" "$1.cluster"; then
  echo "$0: $file has only the keys of one worker; use dynomite backup" >&2
  exit 1
fi
mkdir "$target"
links=$(mktemp -d "$file-links.XXXXXX")
trap 'rm -rf "$links"' EXIT
trap 'exit 1' HUP INT TERM

names() { echo "$file".[1-9]* "$file".nex[t]; }
link() {
  for path in "$file" "$file".[1-9]*; do
    [ "$path" = "$file.[1-9]*" ] || ln "$path" "$links" || return
  done
  [ ! -e "$file.next" ] || ln "$file.next" "$links"
}

# The node may begin or delete a file meanwhile.
attempts=0
until before=$(names) && link && [ "$before" = "$(names)" ]; do
  attempts=$((attempts + 1))
  if [ $attempts -eq 50 ]; then
    echo "$0: can't link the files of $file" >&2
    exit 1
  fi
  rm -f "$links"/*
  sleep 0.1
done
cp "$links"/* "$target"
# The node file has the cluster's state. It is replaced as a whole, so cp gets one version of it.
for path in "$file.cluster" "$1.cluster"; do
  [ ! -e "$path" ] || cp "$path" "$target/$(basename "$file").cluster"
done
