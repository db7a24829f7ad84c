# What takes too long for every change: all of .ci/run, and the soak test (see CONTRIBUTING.md).
name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  all-tiers:
    uses: ./.github/workflows/ci.yml
    with:
      all: true

  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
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
      - name: Build
        run: mvn -B -ntp -DskipTests package
      - name: Run the soak test
        env:
          TMPDIR: ${{ runner.temp }}
        run: tools/soak --time 45m
      - name: Keep the samples and the logs of the nodes
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: soak
          path: |
            ${{ runner.temp }}/aitta-soak.*/**/*.csv
            ${{ runner.temp }}/aitta-soak.*/**/*.log
          retention-days: 14
