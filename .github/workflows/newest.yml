name: Newest packages # what `pip install -e '.[dev]'` gives a user today

on:
  schedule:
    - cron: "17 5 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.x" # the newest release
          check-latest: true
      - run: make test-newest
        env:
          PIP_ONLY_BINARY: ":all:" # a user must not need a compiler
