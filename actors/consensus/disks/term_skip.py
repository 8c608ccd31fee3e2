"""The jump in terms that keeps nodes with older copies of their disks from reusing a term.

An index and a term identify an entry only if no term has two leaders (Raft §5.3). A majority that is put back to older
copies has forgotten its latest terms, and would elect a second leader in one of them. A node with the lost entries
could then not tell the two histories apart, and would keep running with different data.

A candidate that has just heard a leader knows the latest term, and takes the next one. Any other skips a random number
of terms. Raft only needs terms to grow, so the voters need not know of this rule.
"""

from random import Random
from typing import Final

LEADERLESS_S: Final = 10.0
"""Seconds without a leader after which a running node skips terms too, since its peers may have been reverted."""

SKIP_MIN: Final = 1_000
"""More terms than a lost history is likely to have taken one by one."""
SKIP_MAX: Final = 101_000


def draw_term_skip(seed: str) -> int:
    """Return the number of terms that the process with this random seed skips."""
    return Random(f"{seed}/term skip").randint(SKIP_MIN, SKIP_MAX)
