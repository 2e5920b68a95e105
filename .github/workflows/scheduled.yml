# The tests that take too long to run on every change.
name: Scheduled tests

on:
  schedule:
    - cron: "23 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  durability:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        target: [power-cut, soak]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # Both targets simulate power cuts on loop devices, which needs root.
      - run: sudo env "HOME=$HOME" "PATH=$PATH" make ${{ matrix.target }}
      # A skipped Rust test counts as passed.
      - name: Fail if a test was skipped
        run: |
          if [ -s target/skipped.txt ]; then
            cat target/skipped.txt
            exit 1
          fi

  fuzz:
    name: make fuzz
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # The fuzzer is a separate workspace. This makes it use the same dependency versions as the server.
      - run: cp Cargo.lock cluster-tests/fuzz/libfuzzer/Cargo.lock
      - run: make fuzz
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: fuzz-findings
          path: target/fuzz/findings

  conformance:
    name: make conformance
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # Without these tools the target would skip the suite and succeed.
      - name: Check for Java and Maven
        run: for tool in java keytool mvn curl; do command -v "$tool"; done
      - run: make conformance

  collector:
    name: make collector-test
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: make collector-test
