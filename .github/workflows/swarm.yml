# Runs new seeds of the cluster simulation every night. The log in the artifact has the command that repeats
# each failure exactly.
name: Swarm

on:
  schedule:
    - cron: '43 1 * * *' # Every night
  workflow_dispatch:

permissions:
  contents: read

jobs:
  swarm:
    uses: ./.github/workflows/debian.yml
    with:
      command: make long-tests ONLY=swarm
      timeout-minutes: 180
      long-test: swarm
