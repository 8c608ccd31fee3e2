"""A bound on term jumps, so that a forged datagram cannot exhaust the range of terms that a message can carry."""

from typing import Final

from messages.ids import Term

TERM_PLAUSIBLE_MAX: Final = 2**52
TERM_JUMP_MAX: Final = 1_000_000
"""Maximum increase of the term by one message above `TERM_PLAUSIBLE_MAX`. No real elections cause a larger jump.

A bound relative only to the replica's own term would let two forged messages lock it out: its peers would reject the
term that it has reached.
"""


def is_plausible_term(term: Term, own: Term) -> bool:
    """Return True if real elections could have produced `term`, as seen by a replica whose current term is `own`."""
    return term <= max(own, TERM_PLAUSIBLE_MAX) + TERM_JUMP_MAX
