# Runs the long tests with a new seed, and looks for known vulnerabilities. A failed test prints the command that
# repeats it. See tests/README.md.
name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  conformance:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: golang:1.27-bookworm # as in ci.yml
      options: --privileged --init --sysctl net.ipv6.conf.all.disable_ipv6=0
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
          fetch-depth: 0 # the previous release is built from the history
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: make conformance BUDGET=50m
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: logs
          path: bin/conformance

  # A vulnerability can be published without any commit here.
  vulnerabilities:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    container: golang:1.27-bookworm # the Go of a release
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: make vuln
