name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

env:
  DENO_VERSION: 2.9.10

jobs:
  new-seeds:
    uses: ./.github/workflows/ci.yml
    with:
      all: true
      new-seeds: true

  soak:
    strategy:
      fail-fast: false
      matrix:
        layout: [--nodes-per-rack 1, --nodes-per-rack 2, --datacenters 2]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@22d081ff2d3a40755e97629de92e3bcbfa7cf2ed # v2.0.5
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - run: deno task soak ${{ matrix.layout }}
