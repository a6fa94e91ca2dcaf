# For a tag such as v0.4.0: builds and tests the release on both architectures and on macOS, and drafts it. A maintainer publishes it.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag names the version
        run: |
          version=$(python3 deploy/release/version.py)
          [ "$GITHUB_REF_NAME" = "v$version" ] || { echo "the sources are $version"; exit 1; }
      - name: Install the Rust of Cargo.toml
        run: |
          rust=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$rust" --profile minimal
          rustup default "$rust"
      - uses: azure/setup-helm@v4
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install a glibc whose sources apt still has
        run: sudo apt-get update && sudo apt-get install --yes libc6-dev
      - name: Build
        run: |
          export root=$PWD
          source clients/typescript/install.sh
          source tests/scripted/harness/install.sh
          mdbook_install
          deploy/release.sh target/dist
      - name: Test
        # The test ends with 0 if it skips, so its last line decides.
        run: |
          sudo env "PATH=$PATH" tests/scripted/release/run.sh target/dist | tee "$RUNNER_TEMP/test.log"
          tail -n 1 "$RUNNER_TEMP/test.log" | grep -Eq '^[1-9][0-9]* passed, 0 failed$'
      - uses: actions/upload-artifact@v4
        with:
          name: ftqueue-${{ matrix.architecture }}
          path: target/dist
          if-no-files-found: error
          compression-level: 0

  # The files for macOS are built on Linux. Only here does their program run.
  macos:
    needs: build
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-python@v5
        with:
          python-version: "3.13"
      - uses: actions/download-artifact@v4
        with:
          name: ftqueue-amd64
          path: dist
      - name: Run the archive's program
        run: |
          (cd dist && shasum -a 256 --check SHA256SUMS)
          tar -xzf dist/ftqueue-*-macos-arm64.tar.gz -C "$RUNNER_TEMP" --strip-components=1
          codesign --verify --strict "$RUNNER_TEMP/bin/ftqueue"
          "$RUNNER_TEMP/bin/ftqueue" --version
      - name: Run clusters and workers from the wheels
        run: |
          pip install dist/*-any.whl dist/ftqueue_bin-*"$(uname -m)".whl --requirement clients/python/requirements.txt
          cd clients/python
          pytest tests/test_calls.py tests/test_failover.py tests/test_tasks.py

  draft:
    needs: [build, macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          path: built
      - name: Join the folders
        # Both have the chart, the manual, the packages for Python and TypeScript, and INSTALL.md. The release gets the last copy.
        run: |
          mkdir release
          for folder in built/*; do
            (cd "$folder" && sha256sum --check --strict SHA256SUMS)
            cp "$folder"/* release
          done
          cd release
          rm SHA256SUMS
          sha256sum -- * > ../SHA256SUMS
          mv ../SHA256SUMS .
      - name: Draft the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          gh release create "$GITHUB_REF_NAME" release/* --draft --verify-tag --title "FTQueue ${GITHUB_REF_NAME#v}" \
            --notes "INSTALL.md says how to check and install these files. CHANGELOG.md in the sources says what is new."
