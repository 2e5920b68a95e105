name: CI

on:
  push:
    branches: ["**"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # As a newcomer runs it: without root, and with nothing but what the README names.
  test:
    name: make test
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/rust
      - uses: Swatinem/rust-cache@v2
      - run: make test
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: output-test
          path: target/test-output

  # The rest of .ci/run. Network namespaces and loop devices need root and a privileged container. In it, Ubuntu's AppArmor
  # profiles do not confine slapd, and Chromium runs without the sandbox that AppArmor would deny it.
  extended:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    container:
      image: buildpack-deps:bookworm
      options: --init --privileged --volume /dev:/dev
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        target: [lint, test-extended]
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade test builds the last release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/test-tools
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.target }}
      - run: make ${{ matrix.target }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: output-${{ matrix.target }}
          path: target/test-output

  msrv:
    name: Minimum supported Rust version
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Build with the rust-version of Cargo.toml
        run: |
          version=$(cargo metadata --format-version 1 --no-deps | jq -er '.packages[] | select(.name == "hearth") | .rust_version')
          rustup toolchain install "$version" --profile minimal --no-self-update
          cargo "+$version" build --locked --package hearth

  deny:
    name: Advisories, licences and sources
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          arguments: --workspace --locked
          command: check advisories licenses bans sources
