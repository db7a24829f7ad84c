# Runs .ci/run, which decides what is tested. This file only prepares the machine.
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
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
        with:
          # .ci/run compares the tree with the commit CI_BASE.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 17
      # .ci/run installs the servers that the tests compare with from conda-forge.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run the tests
        env:
          CI_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}
          ALL: ${{ inputs.all && '--all' || '' }}
        # Root is needed to install packages, and for the tests with loop devices and nftables.
        run: sudo env "PATH=$PATH" "JAVA_HOME=$JAVA_HOME" "CI_BASE=$CI_BASE" CI=true .ci/run ${ALL:+"$ALL"}
      - name: Keep the test reports and the logs of the nodes
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-reports
          path: |
            target/surefire-reports
            target/failsafe-reports
            target/multijvm
          retention-days: 14
