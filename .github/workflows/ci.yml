# Only calls steps of .ci/run. See docs/testing.md.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    name: ${{ matrix.steps }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        steps: [default, msrv features crates targets fuzz]
    container:
      image: rust:1.95-bookworm
      # The checks create network, mount and PID namespaces, and overlays in /tmp.
      options: --privileged --init --volume /tmp
    env:
      METRONOME_CORPUS: none
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # earlier releases are built from the history
      - uses: mamba-org/setup-micromamba@v2
      - run: rustup component add clippy rustfmt
      - run: git config --global --add safe.directory '*'
      - run: .ci/run ${{ matrix.steps }}
