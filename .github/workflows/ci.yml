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
  check:
    name: make check
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/rust
      - uses: Swatinem/rust-cache@v2
      - run: make check
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: output-check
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
      - uses: actions/checkout@v7
        with:
          # The upgrade test builds the last release from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/test-tools
      - uses: Swatinem/rust-cache@v2
        with:
          key: ${{ matrix.target }}
      - run: make ${{ matrix.target }}
      - if: matrix.target == 'lint'
        uses: actions/upload-artifact@v7
        with:
          name: manual
          path: target/book
          # The manual may link to files in .ci and .github.
          include-hidden-files: true
          if-no-files-found: error
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: output-${{ matrix.target }}
          path: target/test-output

  # These two need the runner's own Docker engine and systemd, so they do not run in a container. Each upgrades from the last release.
  compose:
    name: Docker Compose
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - id: release
        run: echo "commit=$(sed -n 's/^RELEASE := //p' Makefile)" >>"$GITHUB_OUTPUT"
      - id: cache
        uses: actions/cache@v6
        with:
          path: ${{ runner.temp }}/old
          key: released-image-${{ steps.release.outputs.commit }}
      - name: Build the image of the last release
        if: steps.cache.outputs.cache-hit != 'true'
        env:
          COMMIT: ${{ steps.release.outputs.commit }}
        run: |
          mkdir "$RUNNER_TEMP"/{old,source}
          git archive "$COMMIT" | tar --extract --directory "$RUNNER_TEMP/source"
          docker build --tag hearth:old "$RUNNER_TEMP/source"
          docker save --output "$RUNNER_TEMP/old/image.tar" hearth:old
          cp "$RUNNER_TEMP/source/docker-compose.yml" "$RUNNER_TEMP/old"
      - run: docker load --input "$RUNNER_TEMP/old/image.tar"
      - name: Build and start the cluster as the README does
        run: |
          docker compose up --detach --wait --wait-timeout 180
          docker compose down --volumes
      - run: sudo BALANCER=1 cluster-tests/deployment/compose.sh hearth:old hearth "$RUNNER_TEMP/old/docker-compose.yml"

  systemd:
    name: Debian package under systemd
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/rust
      - uses: Swatinem/rust-cache@v2
      - id: release
        run: echo "commit=$(sed -n 's/^RELEASE := //p' Makefile)" >>"$GITHUB_OUTPUT"
      - id: cache
        uses: actions/cache@v6
        with:
          path: ${{ runner.temp }}/old
          key: released-package-${{ steps.release.outputs.commit }}
      - name: Build the package of the last release
        if: steps.cache.outputs.cache-hit != 'true'
        env:
          COMMIT: ${{ steps.release.outputs.commit }}
        run: |
          mkdir "$RUNNER_TEMP/source"
          git archive "$COMMIT" | tar --extract --directory "$RUNNER_TEMP/source"
          cd "$RUNNER_TEMP/source"
          cargo build --profile dist --locked --bin hearth
          deploy/deb.sh target/dist/hearth "$RUNNER_TEMP/old"
      - name: Build the package
        run: |
          cargo build --profile dist --locked --bin hearth
          deploy/deb.sh target/dist/hearth "$RUNNER_TEMP/new"
      - run: sudo cluster-tests/deployment/systemd.sh "$RUNNER_TEMP"/old/*.deb "$RUNNER_TEMP"/new/*.deb

  msrv:
    name: Minimum supported Rust version
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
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
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: EmbarkStudios/cargo-deny-action@v2
        with:
          arguments: --workspace --locked
          command: check advisories licenses bans sources
