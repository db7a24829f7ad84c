# Runs the phases of .ci/run in parallel, and the README's commands on macOS and on ARM.
# That script decides what is tested; this file only prepares the machines.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      all:
        description: Run '.ci/run --all'
        type: boolean
        default: false

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  test:
    name: ${{ matrix.phase }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        phase: [fast, site, slow, lincheck, lint, simulations, seeds, clusters, forked-clusters, packaging]
    steps:
      - uses: actions/checkout@v5
        with:
          # .ci/run compares the tree with the commit CI_BASE.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - name: Put the wrapper's Maven on the PATH
        shell: bash
        run: |
          ./mvnw -B --version | sed -n 's|^Maven home: \(.*\)|\1/bin|p' >>"$GITHUB_PATH"
      # .ci/run installs the servers that the tests compare with from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run the tests
        env:
          CI_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
          ALL: ${{ inputs.all && '--all' || '' }}
          PHASE: ${{ matrix.phase }}
        # Root is needed to install packages, and for the tests with loop devices and nftables.
        run: sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" "CI_BASE=$CI_BASE" CI=true .ci/run ${ALL:+"$ALL"} "$PHASE"
      - name: Keep the test reports and the logs of the nodes
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-reports-${{ matrix.phase }}
          path: |
            target/ci
            target/surefire-reports
            target/failsafe-reports
            target/multijvm
          retention-days: 14

  # The two commands of the README, on the other platforms that developers use.
  platform:
    name: ${{ matrix.runner }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        runner: [macos-15, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      - name: Put the wrapper's Maven on the PATH
        shell: bash
        run: |
          ./mvnw -B --version | sed -n 's|^Maven home: \(.*\)|\1/bin|p' >>"$GITHUB_PATH"
      - name: Run the quickstart
        shell: bash
        run: printf 'set greeting hello\nget greeting\n' | ./aitta quickstart | grep hello
      - name: Run the fast tests
        run: mvn -B -ntp verify
      - name: Keep the test reports and the logs of the nodes
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-reports-${{ matrix.runner }}
          path: |
            target/surefire-reports
            target/failsafe-reports
          retention-days: 14
