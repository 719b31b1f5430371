name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  new-seeds:
    uses: ./.github/workflows/ci.yml
    with:
      new-seeds: true
