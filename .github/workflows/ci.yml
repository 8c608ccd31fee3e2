name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 90 # a slow machine needs an hour
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the upgrade tests build earlier releases from the history
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v5
        with:
          node-version-file: tools/site/package.json
      - uses: mamba-org/setup-micromamba@v2 # .ci/run installs Python 3.15, Redis, SeaweedFS and rclone with it
        with:
          init-shell: none
          micromamba-binary-path: ${{ runner.temp }}/bin/micromamba
      - name: Prepare the runner
        run: |
          echo "$RUNNER_TEMP/bin" >> "$GITHUB_PATH"
          # The tests start their own Redis and Prometheus, so apt must not start them as services.
          printf '#!/bin/sh\nexit 101\n' | sudo tee /usr/sbin/policy-rc.d
          sudo chmod +x /usr/sbin/policy-rc.d
          # The runner is not root, and needs user namespaces for the tests on several machines.
          sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run

  macos:
    runs-on: macos-15
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: ulimit -Sn 256 && make test # the limit of a terminal; one of the tests runs `make run`

  windows: # what works without WSL
    runs-on: windows-2025
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: python -m pip install --no-deps --requirement requirements.lock
      - run: python -m pytest tests/actors/consensus
      - run: python -m typed_raft simulate kill-leader --virtual --seed 1 --verify
