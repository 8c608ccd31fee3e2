"""Sentences about what a virtual node does, from its audit events and the messages that its actors receive."""

from collections.abc import Mapping
from functools import partial
from typing import Final

from actors.runtime.interface import Handler
from audit.timeline.describe_messages import by_write, describe_actor_message, describe_fields, shortened
from messages.consensus import Inbound
from messages.entry import Entry
from messages.log_store import Append, Truncate
from messages.wire import AppendEntries, ClientRequest, PeerMessage, Put
from simulator.play.transcript import Transcript
from simulator.virtual.world.node import Node

_REASONS: Final = {
    "a leader lives": "a leader was heard from recently",
    "its log is not up-to-date": "the candidate's log is less up to date",
    "its term is over": "the candidate's term is out of date",
    "voted for another": "the vote went to another candidate",
    "no majority was heard": "no majority replied for an election timeout",
    "a leader of this term": "an append came from the leader of this term",
}


class Narrator:
    """Follows one process, from before its actors are spawned, and keeps its role, term and commit index."""

    def __init__(self, node: Node, transcript: Transcript) -> None:
        self.node: Final = node
        self._transcript: Final = transcript
        self._votes_from: Final = node.world.now + node.world.settings.election_timeout_min_ms / 1000
        self.role = "follower"
        self.term = self.commit_index = self.campaigns = 0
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
            if isinstance(message, Append):
                for index, entry in enumerate(message.entries, message.after + 1):
                    self._say(f"appended entry {index} ({entry_text(entry)})")
            elif isinstance(message, Truncate):
                for index, entry in self.log().items():
                    if index > message.after:
                        self._say(f"DELETED uncommitted entry {index} ({entry_text(entry)})")
            handle(message)

        return take

    def _show(self, actor: str, message: object) -> None:
        now = self.node.world.now
        if isinstance(message, Inbound):
            for each in (*message.peers, *message.requests):
                self._transcript.message(now, message_text(each))
        elif self._transcript.shows_actors:
            text = f"{self.node.name}'s {actor} ← {type(message).__name__} {describe_actor_message(message, by_write)}"
            self._transcript.message(now, text.rstrip())

    def hear(self, event: Mapping[str, object]) -> None:  # noqa: C901, PLR0912  # a case for each event
        """Note an audit event, and describe it if it is a step of Raft."""
        match event:
            case {"event": "role.changed", "role": role, "reason": str(reason)}:
                self._change_role(str(role), self._worded(reason))
            case {"event": "term.advanced", "term": int(term)}:
                self.term = term
            case {"event": "state.restored", "term": int(term)} if term:
                self.term = term
                self._say(f"started as a follower in term {term}, with the log and the vote from disk")
            case {"event": "state.replaced", "last": int(last)}:
                self.commit_index = max(self.commit_index, last)
            case {"event": "pre_vote.answered", "candidate": candidate, "refusal": str(reason)}:
                self._say(f"refused {candidate} a pre-vote: {self._worded(reason)}")
            case {"event": "vote.refused", "candidate": candidate, "reason": str(reason)}:
                self._say(f"refused {candidate} a vote: {self._worded(reason)}")
            case {"event": "vote.granted", "candidate": candidate}:
                self._say(f"voted for {candidate} in term {self.term}")
            case {"event": "append.rejected", "peer": peer, "term": int(term), "prev_log_index": index}:
                reason = f"term {term} is over" if term < self.term else f"entry {index} is missing or has another term"
                self._say(f"rejected an append from {peer}: {reason}")
            case {"event": "entry.committed", "first": first, "last": int(last), "decided": is_leader}:
                self.commit_index = last
                entries = f"entry {last}" if first == last else f"its log up to entry {last}"
                if is_leader:
                    self._say(f"committed {entries}: a majority has entry {last}, which is of the current term")
            case {"event": "log.conflicted", "after": int(after)}:
                self._say(f"found a conflict: the leader's entry {after + 1} has another term, and takes precedence")
            case {"event": "request.held"}:
                self._say("held the request, to redirect it as soon as a leader is heard from")
            case _:
                pass

    def _worded(self, reason: str) -> str:
        if reason.endswith("of a newer term"):
            return f"a message ({reason.split(maxsplit=1)[0]}) showed a newer term"
        if reason == "a leader lives" and self.role == "leader":
            return "it considers itself the leader"
        if reason == "a leader lives" and self.node.world.now < self._votes_from:
            return "a node that has just started waits for a leader first"
        return _REASONS.get(reason, reason)

    def _change_role(self, role: str, reason: str) -> None:
        if role == "pre_candidate":
            self.campaigns += 1
            self._say(f"timed out without hearing from a leader, and asked for pre-votes for term {self.term + 1}")
        elif role == "candidate":
            self._say(f"won the pre-vote, and became a candidate in term {self.term + 1}")
        elif role == "leader":
            self._say(f"became LEADER of term {self.term}: a majority voted for it")
        elif self.role == "leader":
            self._say(f"stepped down as leader of term {self.term}: {reason}")
        elif reason != "not enough answers":  # it then campaigns again at once
            self._say(f"stopped campaigning: {reason}")
        self.role = role


def entry_text(entry: Entry) -> str:
    """Format an entry as its term and its write, such as `t2 fruit=quince`."""
    return by_write(entry)


def message_text(message: PeerMessage | ClientRequest) -> str:
    """Format a network message with its sender and receiver."""
    if isinstance(message, ClientRequest):
        value = f"={shortened(message.value)}" if isinstance(message, Put) else ""
        return f"client → {message.dst} {message.type} {shortened(message.key)}{value}"
    note = " (heartbeat)" if isinstance(message, AppendEntries) and not message.entries else ""
    return f"{message.src} → {message.dst} {message.type} {describe_fields(message, by_write)}{note}"
