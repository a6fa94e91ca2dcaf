name: setup
description: Installs the Rust of Cargo.toml and micromamba

runs:
  using: composite
  steps:
    - name: Install Rust
      shell: bash
      run: |
        rust=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
        rustup toolchain install "$rust" --profile minimal --component clippy,rustfmt
        rustup default "$rust"
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
