name: Performance

on:
  pull_request:
    paths: [Package.swift, "Sources/**", "CShims/**", tuning/build]

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: swift:6.3.1-bookworm
      # The nodes use io_uring.
      options: --privileged --init --ulimit memlock=-1
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # HEAD merges the pull request into its base, which is the first parent.
          fetch-depth: 2
      - run: git config --global --add safe.directory '*' && tuning/setup tests
      - name: Counts
        run: perf/check HEAD^ HEAD --no-time --markdown counts.md --json counts.json
      - name: CPU time
        if: ${{ !cancelled() }}
        # A shared runner may be too noisy to tell, which is only a warning. A node that fails is an error.
        run: |
          status=0
          perf/check HEAD^ HEAD --no-counts --markdown time.md --json time.json || status=$?
          if [ "$status" -ne 3 ] || grep -q '"not measured"' time.json; then exit "$status"; fi
          echo '::warning::perf/check could not tell whether the CPU time has grown'
      - if: ${{ !cancelled() }}
        run: |
          for report in counts.md time.md; do
            if [ -f "$report" ]; then { cat "$report"; echo; } >>"$GITHUB_STEP_SUMMARY"; fi
          done
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with:
          name: performance
          path: |
            counts.*
            time.*
