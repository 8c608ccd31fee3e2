"""The trial of a mutant in the proxy, which the explorer's scenarios do not run. It plays `tests.conversations`.

python -m tests.mutants.conversation_trial SEEDS FIRST KIND
"""

import sys
from typing import Final

import msgspec

from tests.conversations.kinds import PLAYS
from tests.mutants.trial import Trial

CHECKER: Final = "conversations"


def tried(seeds: int, first: int, kind: str) -> Trial:
    """Play at most `seeds` seeds of this kind, which becomes the `rule` of the result."""
    for count, seed in enumerate(range(first, first + seeds), start=1):
        try:
            finding = PLAYS[kind](seed).finding
        except (AssertionError, ValueError) as error:  # an impossible event, or bytes that are no reply
            finding = repr(error)
        if finding:
            return Trial(seeds=count, seed=seed, checker=CHECKER, rule=kind, sentence=finding)
    return Trial(seeds=seeds)


if __name__ == "__main__":
    print(msgspec.json.encode(tried(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3])).decode())
