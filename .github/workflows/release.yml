name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      # The oldest system that the files should run on.
      image: swift:6.3.1-bookworm
      # debootstrap, buildah and runc make mounts and namespaces.
      options: --privileged --init --ulimit memlock=-1
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: tuning/release --tag "$GITHUB_REF_NAME" dist
      - run: CORONET=.build-package/release/coronet CORONET_RELEASE=dist Tests/run package
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: dist

  # A draft: a maintainer reads it and publishes it.
  draft:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: dist
      - run: awk '/^## / { section++; next } section == 1' CHANGELOG.md >notes.md
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file notes.md dist/*
        env:
          GH_TOKEN: ${{ github.token }}
