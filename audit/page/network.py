"""What the network adds to the picture of a run: its zero, why messages were lost, and which requests are one wish."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from audit.decoding.matching import NO_RECORD, Fate, Message
from audit.page.content import Content
from audit.reading.network.attempts import first_attempts
from audit.reading.network.losses import Losses
from audit.reading.records import Located
from audit.reading.times import Times, times_of
from audit.reading.trails import Trails


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkInfo:
    """What is known of a run whose network was watched."""

    times: Times
    losses: Losses
    firsts: Mapping[str, str]
    """Of each attempt that was not the first at what its client wanted: the MID of that."""

    def reason(self, message: Message, located: Located, content: Content) -> str:
        """Why a message that `located` sent was lost; empty where the network lost nothing."""
        if message.fate not in {Fate.LOST, Fate.UNRECORDED}:
            return ""
        return content.lost or self.losses.reason(message.source, located.record.clock)


def read_network_info(trails: Trails) -> NetworkInfo | None:
    """What the network knows of the run; None where nobody watched it. Raises OSError."""
    network = trails.network
    if network is None:
        return None
    directory = trails.directory
    return NetworkInfo(times=times_of(trails), losses=Losses(directory), firsts=first_attempts(directory))


def loss_reasons(
    sent: Sequence[Message], located: Sequence[Located], contents: Sequence[Content], known: NetworkInfo | None
) -> list[str]:
    """Of each message, why it was lost."""
    if known is None:
        return [""] * len(sent)
    return [
        "" if each.send == NO_RECORD else known.reason(each, located[each.send], contents[each.send]) for each in sent
    ]
