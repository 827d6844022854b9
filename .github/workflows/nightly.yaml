# An hour of kube-apiserver on members that suffer random faults.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 80
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          cache: npm
      - run: make install
      - run: |
          go run sigs.k8s.io/controller-runtime/tools/setup-envtest@release-0.22 use 1.34.x --print path --bin-dir "$RUNNER_TEMP/envtest" >assets
          echo "KUBEBUILDER_ASSETS=$(cat assets)" >>"$GITHUB_ENV"
          rm assets
      - run: make test-soak
