# What every change must pass: the targets of `make list-ci`, a smoke test on Windows and macOS,
# and a build of the images for both platforms.
name: ci

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  checks:
    uses: ./.github/workflows/targets.yaml
    with:
      list: list-ci

  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - run: make package DIST=smoke && cp test/package/programs/*.mjs smoke
      - uses: actions/upload-artifact@v4
        with:
          name: smoke
          path: smoke
          retention-days: 1

  # These machines get only the tarball and the programs, as a user's machine would.
  smoke:
    needs: package
    strategy:
      fail-fast: false
      matrix:
        os: [windows-2025, macos-15]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 10
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: smoke
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: npm init --yes && npm install --no-audit --no-fund ./raftbase-*.tgz
      - run: node member.mjs 2410{1..3}
      - run: node cluster.mjs 2420{1..9}

  image:
    strategy:
      matrix:
        image: [member, operator]
    runs-on: ubuntu-24.04
    timeout-minutes: 25
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3
      # Built for both platforms and thrown away: publishing is a job of its own once there are releases.
      - uses: docker/build-push-action@v6
        with:
          context: .
          file: ${{ matrix.image }}/Dockerfile
          platforms: linux/amd64,linux/arm64
          push: false
          build-args: |
            VERSION=${{ github.ref_name }}
            REVISION=${{ github.sha }}
          cache-from: type=gha,scope=${{ matrix.image }}
          cache-to: type=gha,mode=max,scope=${{ matrix.image }}
