name: Long tier

on:
  schedule:
    - cron: "23 2 * * 6"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  suite:
    strategy:
      fail-fast: false
      matrix:
        suite: [unit, sanitize, races, fuzz, end, pauses, perf, budgets, package]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: swift:6.3.1-bookworm
      # The tests use io_uring, mounts and network namespaces.
      options: --privileged --init --ulimit memlock=-1
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The upgrade tests build earlier releases.
          fetch-depth: 0
      - uses: ./.github/actions/build-cache
      - if: matrix.suite == 'budgets'
        run: tuning/setup perf
      - run: Tests/run ${{ matrix.suite }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.suite }}
          path: .build-tests/logs
          include-hidden-files: true
