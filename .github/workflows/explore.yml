name: Fuzzer # fresh seeds every night; `explore` prints the first one

on:
  schedule:
    - cron: "43 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  explore:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        situation: [all, control] # few of all seeds run the control actors
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - run: python -m pip install --no-deps --requirement requirements.lock
      - name: Explore
        env:
          SITUATION: ${{ matrix.situation != 'all' && matrix.situation || '' }}
        run: |
          mkdir found
          python -m typed_raft explore --for 45m --plain --json found/report.json ${SITUATION:+--situation "$SITUATION"}
      - name: Write the failing scenarios to files # a seed gives another run once the code changes
        if: failure() && hashFiles('found/report.json') != ''
        run: |
          for seed in $(jq '.failed[:5][].seed' found/report.json); do
            python -m typed_raft shrink "$seed" --plain --out "found/$seed.json" --trails "found/$seed" ||
              echo "::warning::Seed $seed could not be shrunk."
          done
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: failing-scenarios-${{ matrix.situation }}
          path: found
