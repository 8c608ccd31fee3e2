"""Cluster membership and roles, reconstructed from the named events in the replicas' trails."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from audit.reading.records import Event, Opened, Record


@dataclass(slots=True, kw_only=True)
class View:
    """The latest role, term and membership that one process of a replica has recorded."""

    members: tuple[str, ...] = ()
    """The cluster's members; empty until a record lists them."""
    voteless: frozenset[str] = frozenset()
    role: str = "follower"
    term: int = 0
    ending: str = ""
    """`stopped` or `failed` once the process has recorded its end, otherwise empty."""

    def role_of(self, node: str) -> str:
        """Return the role of this process, named `node`; a follower is shown as `learner` or `removed` if it is one."""
        if self.role != "follower" or not self.members:
            return self.role
        if node not in self.members:
            return "removed"
        return "learner" if node in self.voteless else self.role

    def take(self, event: Event) -> None:
        """Update the view from the process's next event."""
        match event.event, event.fields:
            case "members.replaced", {"members": list(members), **others}:
                voteless = others.get("voteless")
                self.members = tuple(map(str, members))
                self.voteless = frozenset(map(str, voteless if isinstance(voteless, list) else ()))
            case "role.changed" | "term.advanced" | "state.restored", fields:
                role, term = fields.get("role", self.role), fields.get("term", self.term)
                if isinstance(role, str) and isinstance(term, int):
                    self.role, self.term = role, term
            case "node.stopped" | "node.failed", _:
                self.ending = event.event.removeprefix("node.")
            case _:
                pass


class Members:
    """Tracker of the membership. Records must be in order per process, but processes may be interleaved in any way.

    The view of the leader with the highest term is authoritative, because a membership change takes effect on the
    leader first.
    """

    def __init__(self) -> None:
        self._views: Final[dict[str, View]] = {}

    def look(self, name: str, record: Record) -> None:
        """Process the next record of the trail `name`, such as `0001` or `0001.2`."""
        view = self._views.get(name)
        if view is None:
            view = self._views[name] = View()
            if isinstance(record, Opened):
                view.members = (record.node, *record.peers)
        if isinstance(record, Event):
            view.take(record)

    @property
    def believed(self) -> View:
        """The authoritative view: that of the leader with the highest term or, without a leader, any with that term."""
        views = self._views.values()
        leading = [view for view in views if view.role == "leader"]
        return max(leading or views, key=lambda view: view.term, default=View())

    def roles(self) -> Iterator[tuple[str, str]]:
        """Yield each member with its role and how its process ended; the role is `unseen` if it has no records."""
        latest = {name.partition(".")[0]: view for name, view in self._views.items()}
        believed = self.believed
        for node in sorted(believed.members):
            view = latest.get(node)
            if view is None:
                yield node, "unseen"
                continue
            role = "learner" if view.role == "follower" and node in believed.voteless else view.role
            yield node, f"{role}, {view.ending}" if view.ending else role
