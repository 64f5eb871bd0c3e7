name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  linux:
    name: .ci/run, shard ${{ matrix.shard }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    # .ci/run installs Debian 12's packages as root. Its tests mount loop devices and create network namespaces.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
      volumes:
        - /dev:/dev
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests build the released commits.
          fetch-depth: 0
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: |
          chown -R root:root "$GITHUB_WORKSPACE" "$HOME"
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # Only these programs are linked, because the environment also has an openssl that would hide Debian's.
      - name: Install Java, Maven and Python
        run: |
          micromamba create --yes --prefix /opt/toolchains --override-channels --channel conda-forge openjdk=25 maven python=3.15
          for name in java javac keytool mvn python3; do ln -s "/opt/toolchains/bin/$name" /usr/local/bin; done
      - run: .ci/run --shard ${{ matrix.shard }}/${{ strategy.job-total }}

  quick:
    name: npm test on ${{ matrix.os }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - run: npm test
