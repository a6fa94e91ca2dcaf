# Runs the steps of .ci/run for each change, as parallel jobs with one optimised build. Runs .ci/run --all and the soak each night.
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
  build:
    if: github.event_name != 'schedule' && !inputs.all
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/run tools program compile
      # An artifact alone would lose the files' modes.
      - run: tar --create --file built.tar target/optimised/{ftqueue,examples/worker,tests}
      - uses: actions/upload-artifact@v4
        with:
          name: built
          path: built.tar

  # These need no optimised build.
  source:
    if: github.event_name != 'schedule' && !inputs.all
    strategy:
      fail-fast: false
      matrix:
        steps: [hygiene format scripts manual runner proto clippy client docs, test]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          # Some tests compare with released commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: sudo env "PATH=$PATH" "RUSTUP_HOME=$(rustup show home)" CI=true .ci/run tools ${{ matrix.steps }} clean
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-source-${{ strategy.job-index }}
          path: target/ci/*.log

  suites:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        steps: [system faults, fuzz seeds hunt, python, typescript go, workers proxies, outside ruby clients, django relay console, sqs]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          # Some tests compare with released commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: actions/download-artifact@v4
        with:
          name: built
      - run: tar --extract --file built.tar && rm built.tar
      # Only root can cut the power of file systems, and make networks.
      - run: sudo env "PATH=$PATH" "RUSTUP_HOME=$(rustup show home)" CI=true FTQ_BUILT=1 .ci/run tools ${{ matrix.steps }} clean
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs-suites-${{ strategy.job-index }}
          path: target/ci/*.log

  # .ci/run needs Linux, so this job names its tests itself.
  macos:
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - uses: actions/setup-python@v5
        with:
          python-version: "3.13"
      - run: cargo build --locked --profile optimised --bin ftqueue
      - run: pip install --requirement clients/python/requirements.txt --editable clients/python
      - run: pytest tests/test_calls.py tests/test_failover.py tests/test_outbox.py tests/test_tasks.py
        working-directory: clients/python
        env:
          FTQUEUE_BINARY: ${{ github.workspace }}/target/optimised/ftqueue

  all:
    if: github.event_name == 'schedule' || inputs.all
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v4
        with:
          # Some tests compare with released commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: sudo env "PATH=$PATH" "RUSTUP_HOME=$(rustup show home)" CI=true .ci/run --all
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: target/ci/*.log

  soak:
    if: github.event_name == 'schedule' || inputs.all
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: .ci/run program
      - run: tests/scripted/soak/run.sh target/optimised/ftqueue
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: logs-soak
          path: target/soak/logs
