# Builds and tests natively on Linux (suite), Windows and macOS (native). It also tests the cross-built packages
# on each system (installed).
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  suite:
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --privileged --init # the sanitizers turn off address randomization
    timeout-minutes: 180
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the compatibility tests build earlier releases
      - run: git config --global --add safe.directory "$PWD" && ./dev ci

  packages:
    uses: ./.github/workflows/packages.yml

  installed:
    needs: packages
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, windows-2022, macos-15, macos-15-intel]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: build
      - run: python test/platforms/installed.py build

  # Only the SDKs and the compiled test drivers come from the packages. The programs are built on this machine.
  native:
    needs: packages
    strategy:
      fail-fast: false
      matrix:
        include:
          - { os: windows-2022, target: windows-x86_64 }
          - { os: macos-15, target: macos-arm64 }
          - { os: macos-15-intel, target: macos-x86_64 }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 90
    env:
      FF_PROGRAMS: build/cross-${{ matrix.target }}
    steps:
      - run: git config --global core.autocrlf false
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with:
          python-version: "3.15"
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: build
      - uses: actions/download-artifact@v4
        with:
          name: sources
          path: build
      - if: runner.os == 'Windows'
        uses: msys2/setup-msys2@v2
        with:
          msystem: MINGW64
          install: make perl tar mingw-w64-x86_64-gcc mingw-w64-x86_64-cmake mingw-w64-x86_64-ninja
      - if: runner.os == 'Windows'
        shell: msys2 {0}
        run: tar -xf build/sources.tar && tool/build-desktop ${{ matrix.target }}
      - if: runner.os == 'macOS'
        run: |
          command -v ninja || brew install ninja
          tar -xf build/sources.tar && tool/build-desktop ${{ matrix.target }}
      - run: python test/platforms/installed.py build
