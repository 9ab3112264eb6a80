name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    env:
      XDG_CACHE_HOME: /var/cache/tests # ccache and scripts/lint keep their results here.
      CCACHE_MAXSIZE: 1G
    container:
      image: debian:12
      # The tests mount filesystems, create namespaces, and need an init process that reaps their daemons.
      options: --privileged --init --volume /var/tmp
    steps:
      - name: Install Git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git zstd
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # scripts/lint reads the history of its list of exempt files.
          persist-credentials: false
      - uses: actions/cache@v5
        with:
          path: /var/cache/tests
          key: gate-${{ github.sha }}
          restore-keys: gate-
      - name: Test
        run: |
          chown -R root: .
          .ci/run
