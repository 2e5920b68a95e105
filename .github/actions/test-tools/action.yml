name: Test tools
description: Installs what the lints and all tiers of tests need, in a Debian 12 container

runs:
  using: composite
  steps:
    - uses: ./.github/actions/rust
    - uses: actions/setup-node@v7
      with:
        node-version: 22
    - uses: mamba-org/setup-micromamba@v3
      with:
        init-shell: none
    - run: .ci/install
      shell: bash
