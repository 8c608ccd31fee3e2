"""Deprecated: the former name of `actors.consensus.term_limit`."""

from actors.consensus.term_limit import TERM_JUMP_MAX, TERM_PLAUSIBLE_MAX, is_plausible_term

__all__ = ["TERM_CREDIBLE", "TERM_JUMP_MAX", "is_credible"]

TERM_CREDIBLE = TERM_PLAUSIBLE_MAX
is_credible = is_plausible_term
