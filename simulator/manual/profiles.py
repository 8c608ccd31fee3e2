"""The two sets of rules by which the nodes of `play` run in virtual time."""

from dataclasses import replace
from typing import Final, NamedTuple

from actors.settings import Settings


class Profile(NamedTuple):
    """A name, the rules in words, and their settings. An append carries one entry, so that each step is visible."""

    name: str
    rules: str
    settings: Settings


EXTENDED: Final = Profile(
    "extended",
    "the paper's, plus pre-vote, check-quorum, and no votes while a leader lives",
    replace(Settings.of_profile("simulator"), thrifty=0, lease_reads=0, batch_entries=1, retransmit_min_ms=400),
)
PAPER: Final = Profile(
    "paper",
    "Figure 2 of the paper, with the no-op and the reads of §8",
    replace(Settings.of_profile("paper"), batch_entries=1, retransmit_min_ms=400, window=1),
)
PROFILES: Final = {each.name: each for each in (PAPER, EXTENDED)}
