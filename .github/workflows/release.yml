# Publishes a tag. It attaches the files of `./dev dist` to a GitHub release, and pushes the tags of the Go modules.
# It uploads to a registry only if that registry's variable is set. See "Publishing a release" in CONTRIBUTING.md.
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

  release:
    needs: packages
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - run: cd dist && sha256sum --check SHA256SUMS
      - name: Attach the files to the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          if gh release view "$GITHUB_REF_NAME" >/dev/null 2>&1; then
            gh release upload "$GITHUB_REF_NAME" --clobber dist/*
          else
            gh release create "$GITHUB_REF_NAME" --verify-tag --title "FlowFabric ${GITHUB_REF_NAME#v}" \
              --notes "See the [changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)." dist/*
          fi
      - name: Push the tags of the Go modules
        run: |
          git fetch dist/flowfabric-go-*.bundle 'refs/tags/*:refs/tags/*'
          git push --atomic origin "sdk/go/$GITHUB_REF_NAME" "sdk/go/otelflowfabric/$GITHUB_REF_NAME"

  python:
    needs: release
    if: vars.PYPI_UPLOAD_URL != ''
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - env:
          TWINE_REPOSITORY_URL: ${{ vars.PYPI_UPLOAD_URL }}
          TWINE_USERNAME: ${{ vars.PYPI_USERNAME || '__token__' }}
          TWINE_PASSWORD: ${{ secrets.PYPI_TOKEN }}
        run: pipx run twine upload --non-interactive dist/*.whl

  npm:
    needs: release
    if: vars.NPM_REGISTRY_URL != ''
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - uses: actions/setup-node@v4
        with:
          node-version: 26
          registry-url: ${{ vars.NPM_REGISTRY_URL }}
      - name: Publish the platform packages, and then the SDK that depends on them
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: |
          version=${GITHUB_REF_NAME#v}
          for package in ./dist/flowfabric-{linux,darwin,win32}-*.tgz "./dist/flowfabric-$version.tgz"; do
            name=$(tar -xOf "$package" package/package.json | jq -r .name)
            if [ "$(npm view "$name@$version" dist.shasum 2>/dev/null)" = "$(sha1sum "$package" | cut -c -40)" ]; then
              continue # an earlier attempt of this job has published it
            fi
            npm publish --access public "$package"
          done

  container:
    needs: release
    if: vars.CONTAINER_REGISTRY != ''
    runs-on: ubuntu-24.04
    env:
      REGISTRY: ${{ vars.CONTAINER_REGISTRY }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
          path: dist
      - name: Log in
        env:
          USERNAME: ${{ vars.CONTAINER_USERNAME }}
          TOKEN: ${{ secrets.CONTAINER_TOKEN }}
        run: |
          skopeo login --username "$USERNAME" --password-stdin "${REGISTRY%%/*}" <<<"$TOKEN"
          helm registry login --username "$USERNAME" --password-stdin "${REGISTRY%%/*}" <<<"$TOKEN"
      - name: Push the image and the chart
        run: |
          version=${GITHUB_REF_NAME#v}
          skopeo copy --all --preserve-digests "oci-archive:dist/flowfabric-image-$version.oci.tar" \
            "docker://$REGISTRY/flowfabric:$version"
          helm push "dist/flowfabric-chart-$version.tgz" "oci://$REGISTRY/charts"
