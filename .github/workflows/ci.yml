name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      all:
        description: Run all tests, on Linux, macOS and Windows, instead of only the gate
        type: boolean
        default: false
      new-seeds:
        description: Run the random tests with seeds that no earlier run has used, and frameworks and upgrades on all layouts
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ci-${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

env:
  DENO_VERSION: 2.9.10
  NODE_VERSION: 26
  NO_COLOR: "1"

jobs:
  # What a new user runs, with nothing but Deno installed.
  quick:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - name: Keep line endings
        if: runner.os == 'Windows'
        run: git config --global core.autocrlf false
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@22d081ff2d3a40755e97629de92e3bcbfa7cf2ed # v2.0.5
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - run: deno task lint
      # With CI=true, a test fails if a program that it needs is missing.
      - run: deno task test
        env:
          CI: "false"

  linux:
    runs-on: ubuntu-latest
    timeout-minutes: ${{ inputs.all && 360 || 90 }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The tests of upgrades start earlier releases.
          fetch-depth: 0
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: ${{ env.NODE_VERSION }}
      # The toolchains of tests/clients.
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        if: inputs.all
        with:
          go-version: "1.27"
          cache: false
      - uses: actions/setup-python@6d4fd22b20465ccc0f7354476588e8df7c9ca0e0 # v7.1.0
        if: inputs.all
        with:
          python-version-file: tests/clients/python/.python-version
      - uses: actions/setup-java@d1374f8ac74474200d16ef8ecee22c7ae7a51880 # v6.3.0
        if: inputs.all
        with:
          distribution: temurin
          java-version: 25
      - name: Install Maven with the runner's older one
        if: inputs.all
        working-directory: ${{ runner.temp }}
        env:
          VERSION: 3.10.3
        run: |
          mvn --batch-mode dependency:copy "-Dartifact=org.apache.maven:apache-maven:$VERSION:tar.gz:bin" -DoutputDirectory=.
          tar -xf "apache-maven-$VERSION-bin.tar.gz"
          echo "$PWD/apache-maven-$VERSION/bin" >>"$GITHUB_PATH"
      - name: Choose new seeds
        if: inputs.new-seeds
        shell: bash
        run: |
          first=$((100000 + 50 * GITHUB_RUN_NUMBER))
          tee -a "$GITHUB_ENV" <<END
          DYNOMITE_SIM_SEEDS=$first-$((first + 49))
          DYNOMITE_TEST_SEED=$first
          TURN=$GITHUB_RUN_NUMBER
          LAYOUTS=all
          DIFFERENTIAL_SEQUENCES=12
          END
      - run: sudo --preserve-env env "PATH=$PATH" bash .ci/run ${{ inputs.all && '--all' || '' }}

  other-systems:
    if: inputs.all
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
        shard: [1, 2, 3, 4]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    steps:
      - name: Keep line endings
        if: runner.os == 'Windows'
        run: git config --global core.autocrlf false
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The tests of upgrades start earlier releases.
          fetch-depth: 0
      - uses: denoland/setup-deno@22d081ff2d3a40755e97629de92e3bcbfa7cf2ed # v2.0.5
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: ${{ env.NODE_VERSION }}
      - name: Install engines and add loopback addresses
        if: runner.os == 'macOS'
        run: |
          brew install redis memcached
          for n in 2 3 4 5 6 7 8 9; do sudo ifconfig lo0 alias 127.0.0.$n up; done
      - name: Choose new seeds
        if: inputs.new-seeds
        shell: bash
        run: |
          first=$((100000 + 50 * GITHUB_RUN_NUMBER))
          tee -a "$GITHUB_ENV" <<END
          DYNOMITE_SIM_SEEDS=$first-$((first + 49))
          DYNOMITE_TEST_SEED=$first
          TURN=$GITHUB_RUN_NUMBER
          LAYOUTS=all
          DIFFERENTIAL_SEQUENCES=12
          END
      - run: deno task test:all --shard ${{ matrix.shard }}/4 --minutes 80

  binary:
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: denoland/setup-deno@22d081ff2d3a40755e97629de92e3bcbfa7cf2ed # v2.0.5
        with:
          deno-version: ${{ env.DENO_VERSION }}
      - run: deno task compile
      # Root is needed to test it in an image's file system and under a memory limit.
      - name: Test the executable
        if: runner.os == 'Linux'
        run: sudo env "PATH=$PATH" "DYNOMITE_BIN=$PWD/dist/dynomite" deno task test:binary
      - name: Test the executable
        if: runner.os == 'macOS'
        run: DYNOMITE_BIN="$PWD/dist/dynomite" deno task test:binary
      - name: Test the executable
        if: runner.os == 'Windows'
        env:
          DYNOMITE_BIN: ${{ github.workspace }}\dist\dynomite.exe
        run: deno test --config tests/deno.json -A tests/binary/portable_test.ts

  container:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: docker build --tag dynomite:smoke .
      - run: bash tests/smoke/docker.sh dynomite:smoke
