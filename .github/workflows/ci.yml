# Runs the stages of ".ci/run full" side by side, as root on Debian. That script installs what they need.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  debian:
    strategy:
      fail-fast: false
      matrix:
        stage: [lint, package, test, e2e, race]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:13
      # --privileged: "make image" and some tests mount file systems, and tests read the memory of processes.
      # --init: tests kill parents, and wait until the orphans are gone.
      # --tmpfs: tests keep their files in /dev/shm if it has 4 GB free, and programs may run from it.
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=6g
      volumes:
        - /usr/local/lib/android:/runner-android
    env:
      LANG: C.UTF-8
    steps:
      - name: Remove the runner's Android SDK, to make room for the build cache and the image
        run: find /runner-android -mindepth 1 -delete

      # Without git, the checkout is a plain folder, and the linters get no list of files.
      - name: Install git
        run: |
          apt-get update -q
          apt-get install -qy --no-install-recommends ca-certificates git
          git config --system --add safe.directory "$GITHUB_WORKSPACE"

      # One commit is enough: the data of earlier releases is in testdata.
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      # go.mod names the oldest Go that works. govulncheck wants the newest patch release.
      - uses: actions/setup-go@v6
        id: go
        with:
          go-version: 1.27.x
          check-latest: true
          cache: false

      - uses: actions/setup-node@v6
        with:
          node-version: 26.x

      # Stages compile with different flags, so each has its own cache. .ci/run takes no test result from it.
      # A cache is never overwritten, so each commit saves a new one, and begins with the newest.
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/go-build
            ~/go/pkg/mod
          key: ${{ matrix.stage }}-${{ steps.go.outputs.go-version }}-${{ hashFiles('go.sum', 'tests/tools/go.sum') }}-${{ github.sha }}
          restore-keys: |
            ${{ matrix.stage }}-${{ steps.go.outputs.go-version }}-${{ hashFiles('go.sum', 'tests/tools/go.sum') }}-
            ${{ matrix.stage }}-${{ steps.go.outputs.go-version }}-

      - run: bash .ci/run ${{ matrix.stage }}
