"""Filtering of timeline records by replica, actor, kind, term and time."""

from collections.abc import Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import lru_cache
from itertools import chain

from audit.decoding.contents import Arrivals, Sent
from audit.reading.network.carried import Carried
from audit.reading.records import Did, Event, Opened, Record, Took
from audit.timeline.describe import Relevant, everything
from messages.consensus import Inbound
from messages.entry import Entry
from messages.log_store import Acknowledge
from messages.recorded_names import class_name
from messages.state_machine import AnswerWrites, Read


@dataclass(frozen=True, slots=True, kw_only=True)
class Filter:
    """Criteria that a record must all meet to be shown. An empty criterion matches everything.

    Patterns are globs (`*`, `?`). Times are in seconds since the run began.
    """

    nodes: tuple[str, ...] = ()
    actors: tuple[str, ...] = ()
    kinds: tuple[str, ...] = ()
    terms: frozenset[int] = frozenset()
    begin: float | None = None
    end: float | None = None
    events_only: bool = False

    def matches_header(self, record: Record, at: float, process: int) -> bool:
        """Check the criteria that need no payload: replica and its `process`, actor, time `at`, and `events_only`."""
        return (
            (not self.events_only or isinstance(record, Event))
            and (not self.nodes or record.node in self.nodes or f"{record.node}.{process}" in self.nodes)
            and (self.begin is None or at >= self.begin)
            and (self.end is None or at <= self.end)
            and (not self.actors or _matches(actor_of(record), self.actors))
        )

    @property
    def needs_content(self) -> bool:
        """True if the filter needs the decoded content of records, because it selects by kind or term."""
        return bool(self.kinds or self.terms)

    def matches_content(self, record: Record, content: object) -> bool:
        """Check the criteria that need the decoded content of the record: kind and term."""
        if self.kinds and not any(_matches(kind, self.kinds) for kind in kinds_of(record, content)):
            return False
        return not self.terms or not self.terms.isdisjoint(terms_of(content))

    def relevant_in(self, record: Record) -> Relevant:
        """Return a predicate that selects which messages to show of a record that contains several.

        All are shown if no term is filtered for and the record's own kind matches the filter.
        """
        by_itself = not self.kinds or any(_matches(kind, self.kinds) for kind in own_kinds_of(record))
        if by_itself and not self.terms:
            return everything
        return lambda message: self._wants(message, by_itself=by_itself)

    def _wants(self, message: object, *, by_itself: bool) -> bool:
        kind = getattr(message, "type", "")
        return (by_itself or _matches(kind, self.kinds)) and (
            not self.terms or not self.terms.isdisjoint(terms_of(message))
        )


def actor_of(record: Record) -> str:
    """Return the name of the actor that a record belongs to, or `node` for a trail's header record."""
    return "node" if isinstance(record, Opened) else record.actor


@lru_cache(maxsize=4096)
def _matches(name: str, patterns: tuple[str, ...]) -> bool:
    """Return True if `name` matches any of the glob patterns."""
    return any(matches_pattern(name, pattern) for pattern in patterns)


def matches_pattern(name: str, pattern: str) -> bool:
    """Return True if `name` matches a glob pattern. The pattern `replicator` also matches every `replicator/PEER`."""
    return fnmatchcase(name, pattern) or name.partition("/")[0] == pattern


def own_kinds_of(record: Record) -> tuple[str, ...]:
    """Return the `--kind` names of a record: its record type, and its event name, message class, or port and call."""
    match record:
        case Opened():
            return ("opened",)
        case Event():
            return ("event", record.event)
        case Took():
            return ("took", record.type, class_name(record.type))
        case Did():
            return ("did", record.port, record.call)


def kinds_of(record: Record, content: object) -> Iterator[str]:
    """Yield the `--kind` names of a record, and the types of the network messages that it contains."""
    yield from own_kinds_of(record)
    for message in messages_in(content):
        yield getattr(message, "type", "")


def messages_in(content: object) -> tuple[object, ...]:  # noqa: PLR0911  # a case for each content
    """Return the network messages (between replicas or with clients) in a record's decoded content."""
    match content:
        case Arrivals():
            return tuple(each.message for each in content.datagrams)
        case Inbound():
            return (*content.peers, *content.requests)
        case Read() | AnswerWrites():
            return content.requests
        case Sent():
            return (content.message,)
        case Acknowledge():
            return (content.reply,)
        case Carried():
            return (content,)
        case _:
            return ()


def terms_of(content: object) -> frozenset[int]:
    """Return the Raft terms in an event or message; for one without a term, those of its entries or inner messages."""
    if isinstance(content, Event):
        named = (content.fields.get(name) for name in ("term", "previous", "proposed"))
        return frozenset(term for term in named if isinstance(term, int))
    messages = messages_in(content)
    if messages:
        return frozenset(chain.from_iterable(map(_own_terms, messages)))
    return _own_terms(content)


def _own_terms(message: object) -> frozenset[int]:
    own = (getattr(message, name, None) for name in ("term", "proposed"))
    found = frozenset(term for term in own if isinstance(term, int))
    if found:
        return found
    entries: tuple[Entry, ...] = getattr(message, "entries", ())
    return frozenset(entry.term for entry in entries)
