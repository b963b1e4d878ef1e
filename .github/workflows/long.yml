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
        suite: [sanitize, races, fuzz, timed, medium, sizes, chaos, clusters, copies, fleet, hosts, long, versions, pauses, perf, budgets, package]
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
      - if: matrix.suite == 'versions'
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: Tests/run ${{ matrix.suite }}
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-${{ matrix.suite }}
          path: .build-tests/logs
          include-hidden-files: true

  # The README's two commands, on a system that has nothing but the Swift toolchain.
  debian-13:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    env:
      SWIFT: 6.3.1
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The runner downloads it, so that the container gets no package that tuning/setup has not installed.
      - name: Download the toolchain for Debian 12
        shell: bash
        run: |
          mkdir "$RUNNER_TEMP/swift"
          curl --fail --silent --show-error --location \
            "https://download.swift.org/swift-$SWIFT-release/debian12/swift-$SWIFT-RELEASE/swift-$SWIFT-RELEASE-debian12.tar.gz" |
            tar --extract --gzip --strip-components 1 --directory "$RUNNER_TEMP/swift"
      - name: Run tuning/start-cluster and Tests/run
        shell: bash
        run: |
          cat >"$RUNNER_TEMP/readme.sh" <<'END'
          export PATH=/opt/swift/usr/bin:$PATH
          cp -r /checkout/. /coronet
          cd /coronet
          tuning/start-cluster &
          cluster=$!
          until redis-cli -c -p 7000 SET greeting hello 2>/dev/null | grep -qx OK; do
            kill -0 "$cluster"
            sleep 5
          done
          Tests/run
          kill "$cluster"
          wait "$cluster"
          END
          # Docker's default seccomp profile forbids io_uring.
          docker run --rm --privileged --init --ulimit memlock=-1 \
            --volume "$GITHUB_WORKSPACE:/checkout:ro" --volume "$RUNNER_TEMP/swift:/opt/swift:ro" \
            --volume "$RUNNER_TEMP/readme.sh:/readme.sh:ro" --volume "$RUNNER_TEMP/logs:/coronet/.build-tests/logs" \
            debian:13-slim bash -eu /readme.sh
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-debian-13
          path: ${{ runner.temp }}/logs
