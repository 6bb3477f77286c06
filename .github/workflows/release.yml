# For a tag such as v0.6.0, attaches the files of packaging/release to a draft release, which a maintainer then publishes.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
      - run: sudo apt-get update && sudo apt-get install --yes --no-install-recommends python3-venv qemu-user redis-tools
      - run: packaging/release "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v6
        with:
          name: artifacts
          path: target/artifacts
          if-no-files-found: error

  # Only this job may write to the repository, and it runs none of the dependencies' build scripts.
  draft:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
        with:
          name: artifacts
      - run: sha256sum --check SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --generate-notes headcount* SHA256SUMS
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
