# Builds the release files for a version tag and attaches them to a draft release. See "Releases" in CONTRIBUTING.md.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions:
  contents: read

jobs:
  build:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    container: ${{ matrix.container }}
    defaults:
      run:
        shell: bash
    timeout-minutes: 150
    strategy:
      matrix:
        include:
          - target: archive
            rust-targets: x86_64-unknown-linux-musl
          # The package needs at least the glibc version that it was built with, so it is built on an older system.
          - target: deb
            container: buildpack-deps:jammy
          - target: chart
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: ./.github/actions/rust
        with:
          targets: ${{ matrix.rust-targets }}
      - if: matrix.container
        run: apt-get update -qq && apt-get install -qq -y --no-install-recommends jq python3
      - name: Check that the tag matches the version in Cargo.toml
        run: |
          version=$(cargo metadata --format-version 1 --no-deps | jq -er '.packages[] | select(.name == "hearth") | .version')
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but Cargo.toml has version $version." >&2
            exit 1
          fi
          echo "VERSION=$version" >>"$GITHUB_ENV"
          mkdir dist
      - name: Build the static binary and the image
        if: matrix.target == 'archive'
        run: |
          sudo apt-get update -qq
          sudo apt-get install -qq -y --no-install-recommends musl-tools
          make archive PGO=1
          mv target/hearth-*.tar.gz dist
          docker tag hearth "hearth:$VERSION"
          docker run --rm "hearth:$VERSION" --version
          docker save --output "dist/hearth-$VERSION-x86_64-image.tar" "hearth:$VERSION"
          gzip dist/*-image.tar
      - name: Build the Debian package
        if: matrix.target == 'deb'
        env:
          DEBFULLNAME: ${{ vars.DEBFULLNAME }}
          DEBEMAIL: ${{ vars.DEBEMAIL }}
        run: |
          make deb PGO=1
          # GitHub would rename the "~" of a pre-release after its checksum has been recorded.
          package=$(basename target/hearth_*.deb)
          mv "target/$package" "dist/${package//\~/-}"
          apt-get install -qq -y ./dist/hearth_*.deb
          hearth --version
      - name: Package the Helm chart
        if: matrix.target == 'chart'
        run: |
          make chart
          # Fails unless the chart's version and appVersion are the released version.
          helm show chart "target/hearth-$VERSION.tgz" | grep -Fx "appVersion: $VERSION"
          mv "target/hearth-$VERSION.tgz" dist
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.target }}
          path: dist
          if-no-files-found: error

  draft:
    name: Draft the release
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum hearth* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "Hearth ${GITHUB_REF_NAME#v}" \
            --notes 'See CHANGELOG.md for the changes. Before you upgrade, read docs/operations/upgrading.md.' hearth* SHA256SUMS
