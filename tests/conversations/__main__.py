"""Plays a range of conversations, and prints the findings."""

import argparse
import gc
import sys
import time
from collections import Counter

from tests.conversations import outages
from tests.conversations.play import play


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.conversations", description=__doc__)
    parser.add_argument("--seeds", type=int, default=2000, help="the number of seeds (default: 2000)")
    parser.add_argument("--first", type=int, default=0, help="the first seed (default: 0)")
    parser.add_argument("--story", action="store_true", help="print the requests and faults of each failing seed")
    parser.add_argument("--outages", action="store_true", help="play models of client libraries in long outages")
    options = parser.parse_args()
    gc.freeze()
    gc.set_threshold(50_000)
    counts, failed = Counter[str](), 0
    for seed in range(options.first, options.first + options.seeds):
        result = outages.play(seed) if options.outages else play(seed)
        counts += result.counts
        if result.finding:
            failed += 1
            print(*result.story if options.story else (), f"seed {seed}: {result.finding}", sep="\n", flush=True)
    commands = [count for name, count in counts.items() if name.startswith("command")]
    for name, count in sorted(counts.items()):
        if not name.startswith("command"):
            print(f"{count:8,} {name}")
    print(f"{sum(commands):8,} requests, of {len(commands)} commands")
    print(f"{failed} of {options.seeds} seeds have a finding; {time.process_time():.0f} s of CPU")
    return int(failed > 0)


if __name__ == "__main__":
    sys.exit(main())
