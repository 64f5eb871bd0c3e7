# Continues the long run on the default branch. Its results are kept in the repository's cache, where release.yml finds them.
name: Nightly

on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

# A second run would save the results without those of the first.
concurrency:
  group: long-run

jobs:
  long-run:
    runs-on: ubuntu-24.04
    # GitHub ends a job after six hours.
    timeout-minutes: 355
    # The same container as in ci.yml.
    container:
      image: golang:1.27-bookworm
      options: --privileged --init
      volumes:
        - /dev:/dev
    env:
      ODRADEK_LONG_RUN_RESULTS: .build/long-run
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: |
          chown -R root:root "$GITHUB_WORKSPACE" "$HOME"
      # A cache is found only where the same compression is installed, and the runner of release.yml has zstd.
      - name: Install zstd
        run: |
          apt-get update -qq
          apt-get install -y -qq --no-install-recommends zstd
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
      - uses: actions/cache/restore@v4
        id: restore
        with:
          path: .build/long-run
          key: long-run-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: long-run-
      - run: .ci/run --long-run 320
        timeout-minutes: 345
      - uses: actions/cache/save@v4
        if: always() && steps.restore.outcome == 'success'
        with:
          path: .build/long-run
          key: long-run-${{ github.run_id }}-${{ github.run_attempt }}
      # GitHub evicts caches. To use these results elsewhere, copy them into the results directory.
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: long-run-results
          path: .build/long-run
          include-hidden-files: true
