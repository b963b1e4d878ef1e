name: Build cache
description: Restores the last build, and makes unchanged sources look unchanged to it.

runs:
  using: composite
  steps:
    # A checkout gives every file a new time, by which SwiftPM would rebuild it. A time made from the contents changes only with them.
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        git ls-files --stage Package.swift Sources CShims Tests perf | while read -r _ hash _ path; do
          touch --no-dereference --date "@$((16#${hash:0:7} + 1000000000))" "$path"
        done
        echo "TOOLCHAIN=$(swift --version 2>&1 | sha256sum | cut -c1-16)" >>"$GITHUB_ENV"
    - uses: actions/cache@v6
      with:
        path: .build
        key: build-${{ env.TOOLCHAIN }}-${{ hashFiles('Package.swift') }}-${{ github.sha }}
        restore-keys: build-${{ env.TOOLCHAIN }}-${{ hashFiles('Package.swift') }}-
