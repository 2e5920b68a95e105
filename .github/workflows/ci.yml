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
  test:
    name: Tests and upgrade test
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade test builds the last release from the history.
          fetch-depth: 0
          persist-credentials: false
      # Ubuntu's AppArmor profile would keep slapd out of the temporary directories of the LDAP tests.
      - name: Disable the AppArmor profile of slapd
        run: |
          sudo mkdir -p /etc/apparmor.d/disable
          sudo ln -sf /etc/apparmor.d/usr.sbin.slapd /etc/apparmor.d/disable/
      - run: .ci/run
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-output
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
