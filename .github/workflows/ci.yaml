# What every change must pass: checks and tests, the scenarios in containers and on Kubernetes, and the images for both
# platforms.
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
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      matrix:
        node: [24, 26]
    steps:
      # With its history: members of released versions run beside the new ones.
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - run: make install
      - run: make lint
      - run: make typecheck
      # An API server, etcd and kubectl for the tests of the resource and the operator; helm is on the machine.
      - run: |
          go run sigs.k8s.io/controller-runtime/tools/setup-envtest@release-0.22 use 1.34.x --print path --bin-dir "$RUNNER_TEMP/envtest" >assets
          echo "KUBEBUILDER_ASSETS=$(cat assets)" >>"$GITHUB_ENV"
          rm assets
      - run: make s3-server
      - run: make test NODE=${{ matrix.node }}
      - run: make test-package NODE=${{ matrix.node }}

  containers:
    runs-on: ubuntu-24.04
    timeout-minutes: 25
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - run: make install
      - run: make test-e2e-containers

  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 50
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      # Version and node image belong together: this is the one kind was published with.
      - uses: helm/kind-action@v1
        with:
          install_only: true
          version: v0.33.0
      - uses: azure/setup-helm@v4
        with:
          version: v4.3.1
      - run: make install
      - run: make chart
      - run: make s3-server
      - run: make test-e2e-kind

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
