"""Data that the simulator's network trail adds to the diagram: time zero, loss reasons and request retries."""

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
    """The timeline, message losses and request retries of a run, read from the simulator's network trail."""

    times: Times
    losses: Losses
    firsts: Mapping[str, str]
    """Mapping from the MID (message id) of each client retry to the MID of the operation's first attempt."""

    def reason(self, message: Message, located: Located, content: Content) -> str:
        """Return why the network lost `message`, sent in record `located`, or an empty string if it did not."""
        if message.fate is not Fate.LOST or content.sent is None:
            return ""
        clock = located.record.clock if content.sent.clock < 0 else content.sent.clock
        return content.lost or self.losses.reason(message.source, clock, located.record.at)


def read_network_info(trails: Trails) -> NetworkInfo | None:
    """Read the network data of a run, or return None if it has no network trail. Raises OSError."""
    network = trails.network
    if network is None:
        return None
    losses = Losses(trails.directory, by_number=network.is_alone)
    return NetworkInfo(times=times_of(trails), losses=losses, firsts=first_attempts(trails.directory))


def loss_reasons(
    sent: Sequence[Message], located: Sequence[Located], contents: Sequence[Content], known: NetworkInfo | None
) -> list[str]:
    """Return the loss reason for each message in `sent`; an empty string if it arrived or the reason is unknown."""
    if known is None:
        return [""] * len(sent)
    return [
        "" if each.send == NO_RECORD else known.reason(each, located[each.send], contents[each.send]) for each in sent
    ]
