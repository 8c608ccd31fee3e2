"""Several real gateways around one leader."""

from messages.ids import Instant
from messages.kvstore.call import Call
from messages.kvstore.forwarding import ForwardedRequest
from messages.wire import Forward
from tests.kvstore.single_leader import NOW_MS, Leader


class Nodes:
    """Gateways that forward their clients' requests to one leader."""

    def __init__(self) -> None:
        self.leader = Leader()
        self._asked: dict[str, int] = {}

    def ask(self, node: str, *words: str, at: float = 1.0, ends: int | None = None) -> dict[tuple[str, int], str]:
        """Forward one request; return the replies that follow, by node and request number."""
        number = self._asked[node] = self._asked.get(node, 0) + 1
        call = Call(db=0, protocol=2, arguments=words or ("TIME",))
        asked = (
            ForwardedRequest(connection=number, call=call)
            if ends is None
            else ForwardedRequest(connection=0, call=call, ends=ends)
        )
        return self.say(node, at, number, (asked,))

    def say(self, node, at, first, asked, **more) -> dict[tuple[str, int], str]:
        names = {"src": node, "dst": "0001", "leader": "0001", "asker": node, "settled": first - 1}
        forward = Forward(**(names | more), term=1, first=first, asked=asked)
        self.leader.led.accept([forward], Instant(at), NOW_MS)
        self.leader.commit()
        told: dict[tuple[str, int], str] = {}
        for message in self.leader.wire.take():
            for number, text in message.answers:  # a gateway keeps the first reply that is not empty
                told[message.dst, number] = told.get((message.dst, number)) or text
        return told
