name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: Full suite
            command: scripts/test --full --fresh
          - name: New seeds
            command: scripts/setup --basic-tests && scripts/build && scripts/seeds
          - name: Linux 6.1
            command: scripts/test --old-kernel --guest 6.1
          - name: Linux 6.12
            command: scripts/test --old-kernel --guest 6.12
          - name: arm64 with 16 KiB pages
            command: scripts/test --old-kernel --guest arm64-16k
    runs-on: ubuntu-latest
    timeout-minutes: 150
    container:
      image: debian:12
      # The tests mount filesystems, create namespaces, and need an init process that reaps their daemons.
      options: --privileged --init --volume /var/tmp
    steps:
      - name: Install Git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # The upgrade tests build earlier releases.
          persist-credentials: false
      # scripts/setup needs it for the test programs that Debian lacks.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
          generate-run-shell: false
      - name: Test
        run: |
          chown -R root: .
          ${{ matrix.command }}
