"""Plays a range of conversations, and prints the findings."""

import argparse
import gc
import sys
import time
from collections import Counter
from contextlib import nullcontext
from hashlib import sha256

from tests.conversations.kinds import PLAYS
from tests.conversations.transcripts import transcript


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.conversations", description=__doc__)
    parser.add_argument("--seeds", type=int, default=2000, help="the number of seeds (default: 2000)")
    parser.add_argument("--first", type=int, default=0, help="the first seed (default: 0)")
    parser.add_argument("--story", action="store_true", help="print the requests and faults of each failing seed")
    parser.add_argument("--hashes", action="store_true", help="print a hash of all that the proxy does in each seed")
    kinds = {
        "outages": "models of client libraries in long outages",
        "restores": "running clients beside several restored copies",
        "rough": "rough clients",
        "tasks": "concurrent tasks of one `connect` client",
    }
    for kind, text in kinds.items():
        parser.add_argument(f"--{kind}", dest="kind", action="store_const", const=kind, help=f"play {text}")
    parser.set_defaults(kind="conversations")
    options = parser.parse_args()
    gc.freeze()
    gc.set_threshold(50_000)
    counts, failed = Counter[str](), 0
    for seed in range(options.first, options.first + options.seeds):
        with transcript() if options.hashes else nullcontext() as lines:
            result = PLAYS[options.kind](seed)
        if lines is not None:
            print(f"seed {seed}: {len(lines)} effects, {sha256(repr(lines).encode()).hexdigest()[:16]}")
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
