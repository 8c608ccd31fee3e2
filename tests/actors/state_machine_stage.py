"""A state machine whose collaborators are probes."""

from actors.settings import Settings
from actors.state_machine import StateMachine
from messages.entry import Entry
from messages.ids import NOBODY, RequestId
from messages.log_store import SaveSnapshot
from messages.state_machine import Apply, Read
from messages.wire import Get, GetOk
from tests.actors.probes import AuditProbe, Probe, Wire
from tests.actors.samples import CLIENT, ME, PEER, index

SETTINGS = Settings()


class Machine:
    """A state machine with probes around it."""

    def __init__(self, settings: Settings = SETTINGS) -> None:
        self.wire = Wire()
        self.log_store: Probe[SaveSnapshot] = Probe()
        self.audit = AuditProbe()
        self.actor = StateMachine(
            me=ME, settings=settings, audit=self.audit.log, datagrams=self.wire, log_store=self.log_store
        )

    def apply(self, first: int, *entries: Entry) -> None:
        self.actor.on_receive(Apply(first=index(first), entries=entries))

    def read(self, *keys: str) -> list[str]:
        """Return the value that a read of each key gets."""
        self.wire.take()
        requests = tuple(Get(src=CLIENT, dst=ME, leader=NOBODY, MID=RequestId(key), key=key) for key in keys)
        self.actor.on_receive(Read(requests=requests, leader=PEER))
        return [answer.value for answer in self.wire.only(GetOk)]
