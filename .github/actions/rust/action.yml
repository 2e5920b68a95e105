# The toolchain is pinned here and not in a rust-toolchain.toml, which would fail wherever rustup cannot download it.
name: Rust
description: Installs the pinned Rust toolchain, so that a new release's lints cannot fail a build

inputs:
  targets:
    description: Further targets to install
    default: ""

runs:
  using: composite
  steps:
    - uses: dtolnay/rust-toolchain@v1
      with:
        toolchain: 1.95.0
        targets: ${{ inputs.targets }}
        components: clippy, llvm-tools, rustfmt
    # In a container, the checkout belongs to another user than the steps. The build asks Git for the commit.
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
