# Runs .ci/run for each change, and .ci/run --all each night.
name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      all:
        description: Run all steps, as at night
        type: boolean

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.head_ref && github.ref || github.sha }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          # Some tests compare with released commits.
          fetch-depth: 0
          persist-credentials: false
      - name: Install the Rust of Cargo.toml
        run: |
          rust=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$rust" --profile minimal --component clippy,rustfmt
          rustup default "$rust"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run
        env:
          ALL: ${{ (github.event_name == 'schedule' || inputs.all) && 'yes' || '' }}
        # Only root can cut the power of file systems, and make networks.
        run: sudo env "PATH=$PATH" "RUSTUP_HOME=$(rustup show home)" CI=true .ci/run ${ALL:+--all}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: target/ci/*.log
