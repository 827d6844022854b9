# The parts of `make test-nightly`, each on a runner of its own.
name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  parts:
    uses: ./.github/workflows/targets.yaml
    with:
      list: list-nightly
