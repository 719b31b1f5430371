#!/usr/bin/env bash
# Builds an executable FOR TESTS ONLY, which runs --host on a runtime that is too old for TLS between nodes:
#
#     DENORT_BIN=RUNTIME bash tests/binary/compile_clear_text.sh OUTPUT npx -y deno@2.6.8
#
# It replaces one module in a temporary copy of the sources, so neither they nor their build have a switch for that.
set -euo pipefail
output=$(realpath "${1:?the file to write}")
cd "$(dirname "$0")/../.."
copy=$(mktemp -d)
trap 'rm -rf "$copy"' EXIT
cp -r .npmrc deno.json deno.lock main.ts mod.ts conf core gossip protocols "$copy"
cp tests/binary/clear_text_network.ts "$copy/conf/setup/secret_network.ts"
cd "$copy"
DYNOMITE_COMMIT=tests-only "${@:2}" task compile "$output"
