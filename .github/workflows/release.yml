# Builds the wheels, npm packages, Debian packages and container image for a tag. It publishes nothing: download the
# artifacts of the workflow run and upload them to the registries.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  version:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag matches the version
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" sdk/python/pyproject.toml

  packages:
    needs: version
    uses: ./.github/workflows/packages.yml

  image:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - run: |
          image="flowfabric:${GITHUB_REF_NAME#v}"
          docker build -f packaging/Dockerfile -t "$image" .
          docker run --rm "$image" --version
          docker save "$image" | gzip >flowfabric-image.tar.gz
      - uses: actions/upload-artifact@v4
        with:
          name: image
          path: flowfabric-image.tar.gz
