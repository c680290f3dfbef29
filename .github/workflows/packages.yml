# Builds all files of a release from this tree, for ci.yml and release.yml. The programs for Windows and macOS are cross-built.
name: Packages

on: workflow_call

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      options: --privileged # the test of the systemd service needs its own namespaces
    timeout-minutes: 180
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates bzip2 systemd
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2 # downloads Python and Node for the tests under Wine
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - env:
          REGISTRY: ${{ vars.CONTAINER_REGISTRY }}
        run: |
          git config --global --add safe.directory "$PWD"
          ./dev dist --repository "${GITHUB_SERVER_URL#https://}/$GITHUB_REPOSITORY" ${REGISTRY:+--registry "$REGISTRY"}
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          if-no-files-found: error
          path: build/dist
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          if-no-files-found: error
          path: |
            build/wheels
            build/npm
            build/node-tests
      - run: tar -cf build/sources.tar build/cross/sources # SQLite, OpenSSL and libyaml, for the native builds
      - uses: actions/upload-artifact@v4
        with:
          name: sources
          path: build/sources.tar
