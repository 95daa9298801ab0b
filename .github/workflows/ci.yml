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
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Read the parts from .ci/run
        id: list
        shell: bash
        run: |
          parts=$(.ci/run --list | jq --raw-input --null-input --compact-output '[inputs]')
          echo "parts=$parts" >>"$GITHUB_OUTPUT"

  part:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    uses: ./.github/workflows/debian.yml
    with:
      command: .ci/run ${{ matrix.part }}
      timeout-minutes: 60
      ci-part: ${{ matrix.part }}

  # This is the job to require for a merge. It also runs after a failure, because a skipped job would count as passed.
  check:
    needs: part
    if: always()
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - name: Fail unless all parts have passed
        if: needs.part.result != 'success'
        run: exit 1
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/download-artifact@9000827ccba6bdab643e8b6fd33ac0654aef8333 # v8.0.2
        with:
          pattern: ci-*
          merge-multiple: true
          path: bin/ci
      - name: Find tests that no part ran
        run: awk -f scripts/forgotten-tests.awk bin/ci/*.tests
