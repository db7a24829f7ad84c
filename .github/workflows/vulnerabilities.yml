# New vulnerabilities are published for sources that have not changed, so this check runs by the calendar, and not in .ci/run.
name: Vulnerabilities

on:
  schedule:
    - cron: '43 4 * * 1'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  scan:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
          cache: maven
      - name: Put the wrapper's Maven on the PATH
        shell: bash
        run: |
          ./mvnw -B --version | sed -n 's|^Maven home: \(.*\)|\1/bin|p' >>"$GITHUB_PATH"
      - uses: mamba-org/setup-micromamba@v2
        with:
          environment-name: scan
          create-args: --channel conda-forge grype
      - name: Build the image
        run: docker build --pull -f deploy/docker/Dockerfile -t aitta:scan .
      - name: Scan the dependencies and the image
        # A login shell activates the environment that has Grype.
        shell: bash -el {0}
        run: tools/vulnerability-scan docker:aitta:scan
