# Runs each make target of a list as one job. The lists stand in the Makefile, where .ci/run reads them too.
name: targets

on:
  workflow_call:
    inputs:
      list:
        description: The make target that prints the targets to run.
        required: true
        type: string

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      targets: ${{ steps.list.outputs.targets }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: list
        run: make "$LIST" | jq --raw-input --raw-output '"targets=\(split(" "))"' >>"$GITHUB_OUTPUT"
        env:
          LIST: ${{ inputs.list }}

  make:
    name: ${{ matrix.target }}
    needs: list
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.list.outputs.targets) }}
    env:
      TARGET: ${{ matrix.target }}
      # The other targets go without, which shows that they need nothing but make and npm.
      NEEDS_TOOLS: ${{ !contains(fromJSON('["lint", "typecheck", "test", "test-sim", "test-package"]'), matrix.target) }}
      ETCD_VERSION: v3.7.3
      KUBERNETES_VERSION: v1.36.3
    steps:
      # The history holds the released versions, which run beside the new one.
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - run: make install
      - if: env.NEEDS_TOOLS == 'true'
        uses: helm/kind-action@v1
        with:
          install_only: true
          version: v0.33.0
          kubectl_version: ${{ env.KUBERNETES_VERSION }}
      - if: env.NEEDS_TOOLS == 'true'
        uses: azure/setup-helm@v4
        with:
          version: v4.3.1
      - if: env.NEEDS_TOOLS == 'true'
        name: Install etcd, kube-apiserver, fish, promtool and the S3 server
        run: |
          tools=$RUNNER_TEMP/tools
          mkdir "$tools"
          echo "$tools" >>"$GITHUB_PATH"
          curl -fsSL "https://github.com/etcd-io/etcd/releases/download/$ETCD_VERSION/etcd-$ETCD_VERSION-linux-amd64.tar.gz" |
            tar -xz --strip-components=1 -C "$tools"
          curl -fsSL -o "$tools/kube-apiserver" "https://dl.k8s.io/release/$KUBERNETES_VERSION/bin/linux/amd64/kube-apiserver"
          chmod +x "$tools/kube-apiserver"
          sudo apt-get update -qq
          sudo apt-get install -y -qq --no-install-recommends fish prometheus
          make s3-server
      # Tests mount small disks and create network namespaces, which takes root.
      - if: env.NEEDS_TOOLS == 'true'
        run: sudo env "PATH=$PATH" CI=true make "$TARGET"
      - if: env.NEEDS_TOOLS == 'false'
        run: make "$TARGET"
