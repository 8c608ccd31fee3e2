"""Sentences about what a virtual node does, from its audit events and the messages that its actors receive."""

from collections.abc import Mapping
from functools import partial
from typing import Final

from msgspec import to_builtins

from actors.runtime.interface import Handler
from audit.timeline.describe_messages import (
    by_write,
    describe_actor_message,
    describe_fields,
    describe_write,
    quoted,
    shortened,
)
from audit.timeline.sentences import Narration, Weight, log_sentences
from messages.consensus import Inbound
from messages.descriptions import describe_request
from messages.entry import Entry
from messages.log_store import Append, Truncate
from messages.wire import (
    AppendAccepted,
    AppendEntries,
    AppendRejected,
    ClientRequest,
    MachineCommand,
    MachineQuery,
    PeerMessage,
    WriteRequest,
)
from simulator.manual.transcript import Transcript
from simulator.virtual.world.node import Node


class Narrator(Narration):
    """Follows one process, from before its actors are spawned, and keeps its role, term and commit index."""

    def __init__(self, node: Node, transcript: Transcript) -> None:
        super().__init__()
        self.node: Final = node
        self._transcript: Final = transcript
        self._votes_from: Final = node.world.now + node.world.settings.election_timeout_min_ms / 1000
        replicators = (f"replicator/{peer}" for peer in node.world.run.cluster.replicas)
        for actor in ("consensus", "log_store", "election_timer", "state_machine", *replicators):
            node.interceptors.add(actor, partial(self._intercept, actor))

    def log(self) -> dict[int, Entry]:
        """Return the entries by index; of a killed node, those that reached its disk."""
        disk, storage = self.node.disk, self.node.storage
        if disk is not None and self.node.is_dead:
            return dict(enumerate(disk.entries, disk.first))
        return dict(enumerate(storage.read(storage.first_index(), storage.last_index()), storage.first_index()))

    def cells(self) -> dict[int, str]:
        """Return the log as text, with `*` before committed entries. The log store may lag behind the commit index."""
        committed = dict(enumerate(self.node.world.monitor.entries[: self.commit_index], 1))
        return {at: ("*" if committed.get(at) == each else " ") + entry_text(each) for at, each in self.log().items()}

    def _say(self, text: str) -> None:
        self._transcript.add(self.node.world.now, text, self.node.name)

    def _intercept(self, actor: str, handle: Handler) -> Handler:
        def take(message: object) -> None:
            if self._transcript.shows_messages:
                self._show(actor, message)
            if isinstance(message, Append | Truncate):
                for text in log_sentences(message, self.log() if isinstance(message, Truncate) else {}):
                    self._say(text)
            handle(message)

        return take

    def _show(self, actor: str, message: object) -> None:
        now, is_paper = self.node.world.now, bool(self.node.world.settings.figure_2)
        taken = f"{self.node.name}'s {actor} ← {type(message).__name__} " if self._transcript.shows_actors else ""
        if isinstance(message, Inbound):
            for each in (*message.peers, *message.requests):
                self._transcript.message(now, taken + message_text(each, is_paper=is_paper))
        elif taken:
            self._transcript.message(now, (taken + describe_actor_message(message, by_write)).rstrip())

    def hear(self, event: Mapping[str, object]) -> None:
        """Note an audit event, and describe it if it is a step of Raft."""
        sentence = self.describe(event, is_new=self.node.world.now < self._votes_from)
        if sentence is not None and sentence.weight is not Weight.DETAIL:
            self._say(sentence.text)


def entry_text(entry: Entry) -> str:
    """Format an entry as its term and its write, such as `t2 fruit=quince`."""
    return by_write(entry)


def _subject(request: ClientRequest) -> str:
    if isinstance(request, MachineCommand | MachineQuery):
        return quoted(describe_request(to_builtins(request)))
    return describe_write(request.to_write()) if isinstance(request, WriteRequest) else shortened(request.key)


def message_text(message: PeerMessage | ClientRequest, *, is_paper: bool = False) -> str:
    """Format a network message with its sender and receiver. `is_paper` omits the reply fields of the extensions."""
    if isinstance(message, ClientRequest):
        return f"client → {message.dst} {message.type} {_subject(message)}"
    fields = describe_fields(message, by_write)
    match message:
        case AppendEntries() if not message.entries:
            fields += " (heartbeat)"
        case AppendAccepted() if is_paper:
            fields = f"t{message.term} match {message.match_index}"
        case AppendRejected() if is_paper:
            fields = f"t{message.term} prev {message.prev_log_index}"
    return f"{message.src} → {message.dst} {message.type} {fields}"
