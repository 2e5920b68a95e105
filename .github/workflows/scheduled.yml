# The tests that take too long to run on every change, and those of CI with a new seed.
name: Scheduled tests

on:
  schedule:
    - cron: "23 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

env:
  HEARTH_TEST_SEED: ${{ github.run_id }}
  HEARTH_ACCESS_CASES: 300

jobs:
  # The container is that of the extended tests in ci.yml.
  tiers:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    container:
      image: buildpack-deps:bookworm
      options: --init --privileged --volume /dev:/dev
    strategy:
      fail-fast: false
      matrix:
        target: [test, test-extended, test-slow]
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/test-tools
      - if: matrix.target == 'test-slow'
        uses: actions/setup-go@v6
        with:
          go-version-file: cluster-tests/otelcol/go.mod
          cache-dependency-path: cluster-tests/otelcol/go.sum
      - if: matrix.target == 'test-slow'
        run: apt-get update -qq && apt-get install -qq -y --no-install-recommends default-jdk-headless maven
      - run: make ${{ matrix.target }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: output-${{ matrix.target }}
          path: target/test-output

  stress:
    name: make stress NODES=${{ matrix.nodes }}
    runs-on: ubuntu-24.04
    container:
      image: buildpack-deps:bookworm
      options: --init --privileged --volume /dev:/dev
    strategy:
      fail-fast: false
      matrix:
        nodes: [1, 3]
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/test-tools
      - run: make stress MINUTES=60 NODES=${{ matrix.nodes }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: stress-${{ matrix.nodes }}
          path: target/stress

  sim:
    name: make sim
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/rust
      - run: make sim

  fuzz:
    name: make fuzz
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/rust
      - run: make fuzz
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: fuzz-findings
          path: target/fuzz/findings
