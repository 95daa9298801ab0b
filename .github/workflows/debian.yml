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
      # It stays on Debian 12, whose PostgreSQL 15 is the oldest version that the exporter supports.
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
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0 # The upgrade test builds the previous release from the history.
          persist-credentials: false
      - name: Give the runner's directories to root
        # Git rejects a repository of another user, and Podman rejects such a home directory.
        run: chown root:root "$GITHUB_WORKSPACE" "$HOME"
      - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
        id: go
        with:
          go-version: '1.27'
          check-latest: true
          cache: false # This action has one cache for all jobs, but each part compiles different code.
      - name: Cache the part's modules and builds
        if: inputs.ci-part
        uses: actions/cache@55cc8345863c7cc4c66a329aec7e433d2d1c52a9 # v6.1.0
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
        uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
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
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ${{ inputs.long-test }}-attempt-${{ github.run_attempt }}
          path: bin/long-tests
          retention-days: 30
      - name: Keep the part's logs
        if: always() && inputs.ci-part
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: ci-${{ inputs.ci-part }}
          path: bin/ci
          if-no-files-found: error
          overwrite: true # The last job must read the logs of the latest attempt.
          retention-days: 30
