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
      - uses: actions/checkout@93cb6efe18208431cddfb8368fd83d5badbf9bfd # v5.0.1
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
      NEEDS_TOOLS: ${{ !contains(fromJSON('["lint", "lint-workflows", "typecheck", "test", "test-sim", "test-package"]'), matrix.target) }}
      ETCD_VERSION: v3.7.3
      KUBERNETES_VERSION: v1.36.3
    steps:
      # The history holds the released versions, which run beside the new one.
      - uses: actions/checkout@93cb6efe18208431cddfb8368fd83d5badbf9bfd # v5.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with:
          node-version: 24
          cache: npm
      - run: make install
      - if: env.NEEDS_TOOLS == 'true'
        uses: helm/kind-action@ef37e7f390d99f746eb8b610417061a60e82a6cc # v1.14.0
        with:
          install_only: true
          version: v0.33.0
          kubectl_version: ${{ env.KUBERNETES_VERSION }}
      - if: env.NEEDS_TOOLS == 'true'
        uses: azure/setup-helm@dda3372f752e03dde6b3237bc9431cdc2f7a02a2 # v5.0.0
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
      - if: matrix.target == 'lint-workflows'
        run: |
          go install github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
          echo "$(go env GOPATH)/bin" >>"$GITHUB_PATH"
      - if: matrix.target == 'nightly-release'
        uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
      - if: matrix.target == 'nightly-release'
        run: sudo apt-get install -y -qq --no-install-recommends docker-registry
      # Tests mount small disks and create network namespaces, which takes root.
      - if: env.NEEDS_TOOLS == 'true'
        run: sudo env "PATH=$PATH" CI=true make "$TARGET"
      - if: env.NEEDS_TOOLS == 'false'
        run: make "$TARGET"
