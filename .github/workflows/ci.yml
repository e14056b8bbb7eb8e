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
      image: rust:1.100-bookworm
      # The checks create network, mount and PID namespaces, and overlays in /tmp.
      options: --privileged --init --volume /tmp
    env:
      METRONOME_CORPUS: none
      METRONOME_CACHE: /var/cache/metronome
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the last release is built from the history
      - uses: mamba-org/setup-micromamba@v2
      - run: rustup component add clippy rustfmt
      - run: git config --global --add safe.directory '*'
      - uses: Swatinem/rust-cache@v2 # the registry, and compiled dependencies
        with:
          key: ${{ matrix.steps }}
          cache-on-failure: true
      - uses: actions/cache@v4 # tools, and the programs of the last release
        with:
          path: ${{ env.METRONOME_CACHE }}
          key: ${{ matrix.steps }}-${{ hashFiles('.ci/released', '.ci/tool', '.github/workflows/*') }}
      - run: .ci/run ${{ matrix.steps }}
