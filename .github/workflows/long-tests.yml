# Runs each step of "make long-tests" in its own job, because all steps together can exceed a job's limit of six hours.
name: Long tests

on:
  schedule:
    - cron: '17 2 * * 6' # Every Saturday
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Read the steps from the Makefile
        id: list
        shell: bash
        run: |
          # shellcheck disable=SC2016 # make expands the variable.
          steps=$(make --silent --eval 'list: ; @echo $(LONG_TESTS)' list | jq --raw-input --compact-output 'split(" ")')
          echo "steps=$steps" >>"$GITHUB_OUTPUT"

  test:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.list.outputs.steps) }}
    uses: ./.github/workflows/debian.yml
    with:
      command: make long-tests ONLY=${{ matrix.step }}
      timeout-minutes: 330
      long-test: ${{ matrix.step }}
