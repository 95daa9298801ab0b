# Runs a command as root on Debian 12, for the other workflows. The tasks of the Makefile install Debian's packages, which
# the runner's Ubuntu cannot replace. For example, its Chromium is a snap.
name: Run on Debian

on:
  workflow_call:
    inputs:
      command:
        type: string
        required: true
      timeout-minutes:
        description: The limit for the command. Stay below the job's 360 minutes, so that the logs are kept after a timeout.
        type: number
        required: true
      ci-part:
        description: The name of the part of .ci/run that the command runs, if any.
        type: string
      long-test:
        description: The name of the long test that the command runs, if any.
        type: string

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    container:
      # Debian's own Node.js is older than the TypeScript client requires. This image also has Git, Make and a C compiler.
      image: node:26-bookworm
      # --privileged  The tests create namespaces, mounts and firewall rules.
      # --cgroupns    Podman and Kubernetes cannot enable controllers below a cgroup that contains the job's processes.
      # --init        The tests kill process groups, and the job's first process would not reap the orphans.
      # --shm-size    Chromium and the simulators need more than the default of 64 MB.
      options: --privileged --cgroupns=host --init --shm-size=4g
      # Podman and containerd store their overlay file systems here, which cannot be on the container's own overlay.
      volumes:
        - /var/lib/containers
        - /tmp
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          fetch-depth: 0 # The upgrade test builds the previous release from the history.
          persist-credentials: false
      - name: Give the runner's directories to root
        # Git rejects a repository of another user, and Podman rejects such a home directory.
        run: chown root:root "$GITHUB_WORKSPACE" "$HOME"
      - uses: actions/setup-go@4a3601121dd01d1626a1e23e37211e3254c1c06c # v6.4.0
        id: go
        with:
          go-version: '1.27'
          check-latest: true
          cache: false # This action has one cache for all jobs, but each part compiles different code.
      - name: Cache the part's modules and builds
        if: inputs.ci-part
        uses: actions/cache@27d5ce7f107fe9357f9df03efb73ab90386fccae # v5.0.5
        with:
          path: |
            ~/go/pkg/mod
            ~/.cache/go-build
            ~/.cache/golangci-lint
            ~/.npm
          key: ${{ inputs.ci-part }}-go${{ steps.go.outputs.go-version }}-${{ hashFiles('**/*.sum', 'Makefile', '.ci/run') }}
          restore-keys: ${{ inputs.ci-part }}-go${{ steps.go.outputs.go-version }}-
      - name: Discard the cached results of tests
        run: go clean -testcache
      - if: inputs.long-test
        uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
          generate-run-shell: false
      - name: ${{ inputs.command }}
        timeout-minutes: ${{ inputs.timeout-minutes }}
        env:
          COMMAND: ${{ inputs.command }}
        run: sh -c "$COMMAND"
      - name: Keep the logs
        if: always() && inputs.long-test
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: ${{ inputs.long-test }}-attempt-${{ github.run_attempt }}
          path: bin/long-tests
          retention-days: 30
      - name: Keep the part's logs
        if: always() && inputs.ci-part
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: ci-${{ inputs.ci-part }}
          path: bin/ci
          if-no-files-found: error
          overwrite: true # The last job must read the logs of the latest attempt.
          retention-days: 30
