name: CI

on:
  push:
    branches: [main]
    tags: ['v*']
  pull_request:

permissions:
  contents: read

# A new commit of a pull request cancels the run of the previous commit.
concurrency:
  group: ci-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

jobs:
  check:
    uses: ./.github/workflows/debian.yml
    with:
      command: .ci/run
      timeout-minutes: 120
