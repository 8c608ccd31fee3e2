"""`typed-raft status --watch`: the console's overview in a terminal."""

import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass
from threading import Thread
from typing import Final, Never

import msgspec

from kvstore.client.identity import ClusterIdentity, KnownCluster
from server.monitoring.cluster_health import ClusterHealth, MemberHealth, duration_text, size_text
from server.monitoring.history import Rates
from server.net.address import Address
from server.net.errors import ClusterError
from typed_raft.cli.client import Access, NodeClient
from util.tables import aligned
from util.terminal import as_text

INTERVAL_S: Final = 1.0
REPLY_WAIT_S: Final = 1.5
"""Maximum wait in seconds for a node's reply, after which the next node is asked."""

_TITLES: Final = (
    "node",
    "address",
    "role",
    "health",
    "lag",
    "contact",
    "release",
    "memory",
    "disk free",
    "certificate",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Overview:
    """A node's reply, received at the Unix time `at`."""

    health: ClusterHealth
    traffic: Rates
    at: float
    ancestors: tuple[str, ...] = ()

    @property
    def identity(self) -> ClusterIdentity:
        """The node's cluster."""
        return ClusterIdentity(self.health.cluster, self.ancestors)


def read_overview(address: Address, access: Access) -> Overview:
    """Query one node. Raises ClusterError."""
    with closing(NodeClient(address, access)) as client:
        reply = client.ask("INFO", "raft", "health")
    if not isinstance(reply, str):
        raise ClusterError(f"The node rejected INFO: {reply}.")
    facts = dict(line.split(":", 1) for line in reply.splitlines() if ":" in line)
    if "report" not in facts:
        raise ClusterError(f"{address} reports no health: --watch needs a release after 0.2.0.")
    health = msgspec.json.decode(facts["report"], type=ClusterHealth)
    traffic = msgspec.json.decode(facts["traffic"], type=Rates)
    ancestors = tuple(filter(None, facts.get("ancestors", "").split(",")))
    return Overview(health=health, traffic=traffic, at=time.time(), ancestors=ancestors)


class Poller:
    """Keeps the `latest` overview. It moves to another member if a node fails, or sees no available cluster.

    Like a client, it keeps to one cluster, but follows a restore or a recovery. Raises ClusterError if the first node
    cannot be queried.
    """

    def __init__(self, first: Address, read: Callable[[Address], Overview]) -> None:
        self._read: Final = read
        self._first = self._current = first
        self._queries: Final[dict[Address, Future[Overview]]] = {}
        self.latest = read(first)
        self._first_node = self.latest.health.node
        self._cluster: Final = KnownCluster()
        self._cluster.adopt(self.latest.identity)
        self.notes: list[str] = []
        """Lines about the replacement of the cluster, and about other clusters seen in the latest `poll`."""
        self.is_stale = False
        """True if no node replied in the latest `poll`."""

    def poll(self) -> None:
        """Ask the members in turn until one sees an available cluster, since the current one may be cut off."""
        members = self.latest.health.members
        addresses = (self._first if each.node == self._first_node else Address.parse(each.address) for each in members)
        replies: dict[Address, Overview] = {}
        others: dict[Address, Overview] = {}
        for address in dict.fromkeys((self._current, *addresses, self._first)):
            with suppress(ClusterError, TimeoutError):
                reply = self._ask(address)
                (replies if reply.health.cluster == self._cluster.id else others)[address] = reply
                if address in replies and reply.health.available:
                    break
        else:
            replies = self._replacement(others) or replies
        self.is_stale = not replies
        if replies:
            self._current, self.latest = max(replies.items(), key=lambda each: each[1].health.available)
            self._cluster.adopt(self.latest.identity)
        own = self._cluster.id
        self.notes = [f"The {self._cluster.change}."] if self._cluster.replacements else []
        self.notes += (
            f"{address} belongs to cluster {each.health.cluster[:8]}, not to cluster {own[:8]}."
            for address, each in others.items()
            if each.health.cluster != own
        )

    def _replacement(self, others: dict[Address, Overview]) -> dict[Address, Overview]:
        """Return the reply of an available cluster that may replace the present one, if there is one."""
        for address, reply in others.items():
            if reply.health.available and not self._cluster.objection(reply.identity):
                self._first_node = reply.health.node if address == self._first else ""
                return {address: reply}
        return {}

    def _ask(self, address: Address) -> Overview:
        """Query a node on another thread. A frozen node is skipped while its previous query is unanswered."""
        if address in self._queries and not self._queries[address].done():
            raise TimeoutError
        query = self._queries[address] = Future()

        def run() -> None:
            try:
                query.set_result(self._read(address))
            except Exception as error:  # noqa: BLE001  # it is raised in the caller
                query.set_exception(error)

        Thread(target=run, daemon=True).start()
        return query.result(REPLY_WAIT_S)


def watch_health(address: Address, access: Access, *, as_json: bool) -> Never:
    """Show the cluster's health until interrupted. Raises ClusterError if the first node cannot be queried."""
    poller = Poller(address, lambda each: read_overview(each, access))
    with (_json_lines if as_json else _screen if sys.stdout.isatty() else _changes)() as show:
        while True:
            show(poller)
            sys.stdout.flush()
            time.sleep(INTERVAL_S)
            poller.poll()


@contextmanager
def _json_lines() -> Iterator[Callable[[Poller], object]]:
    """Print each health as a line of JSON, and `null` while no node replies. New notes go to stderr."""
    shown: list[str] = []

    def show(poller: Poller) -> None:
        sys.stderr.writelines(f"{note}\n" for note in poller.notes if note not in shown)
        shown[:] = poller.notes
        sys.stdout.write(f"{msgspec.json.encode(None if poller.is_stale else poller.latest.health).decode()}\n")

    yield show


@contextmanager
def _changes() -> Iterator[Callable[[Poller], object]]:
    """Print the overview whenever a role or a state has changed, for a pipe or a file."""
    shown: object = None

    def show(poller: Poller) -> None:
        nonlocal shown
        health = poller.latest.health
        states = [(each.node, each.role, each.state) for each in health.members]
        current = poller.is_stale, poller.notes, health.reason, states, [each.kind for each in health.problems]
        if current != shown:
            shown = current
            sys.stdout.write(f"{overview_text(poller.latest, poller.notes, is_stale=poller.is_stale)}\n\n")

    yield show


@contextmanager
def _screen() -> Iterator[Callable[[Poller], object]]:
    """Redraw the overview in place."""
    from rich.live import Live  # noqa: PLC0415  # slow to import, and every client subcommand imports this module
    from rich.text import Text  # noqa: PLC0415  # likewise

    def show(poller: Poller) -> None:
        text = Text(overview_text(poller.latest, poller.notes, is_stale=poller.is_stale))
        text.highlight_regex(r"\AAvailable|(?<=  )healthy", "green")
        text.highlight_regex(r"(?<=  )(catching up|no leader|stopping)", "yellow")
        text.highlight_regex(r"\AUn\w+|(?<=  )(unreachable|disk full|disk stalled|expired)", "red")
        text.highlight_regex(r"\A.*", "bold")
        live.update(text, refresh=True)

    with Live(auto_refresh=False) as live:
        yield show


def overview_text(overview: Overview, notes: Sequence[str] = (), *, is_stale: bool = False) -> str:
    """Format the verdict, the members and the traffic."""
    health, traffic = overview.health, overview.traffic
    when = time.strftime("%H:%M:%S", time.localtime(overview.at))
    verdict = f"Available. {health.summary}" if health.available else f"Unavailable: {health.reason}."
    if is_stale:
        verdict = f"Unknown: no node replies. The figures are from {when}."
    rows = [_TITLES, *map(_row, health.members)]
    if not any(row[-1] for row in rows[1:]):
        rows = [row[:-1] for row in rows]
    figures = [f"{traffic.requests_per_s:,.0f} requests per second"]
    if traffic.p50_ms is not None and traffic.p99_ms is not None:
        figures.append(f"median latency {traffic.p50_ms:.1f} ms, 99% {traffic.p99_ms:.1f} ms, {traffic.failed} failed")
    if health.archive_age_s is not None:
        figures.append(f"archive {duration_text(health.archive_age_s)} behind")
    source = f"Cluster {health.cluster[:8]} in term {health.term}, as seen by node {health.node} at {when}."
    problems = (each.text for each in health.problems)
    return as_text("\n".join((verdict, *notes, *problems, "", *aligned(rows), "", f"{', '.join(figures)}.", source)))


def _row(member: MemberHealth) -> tuple[str, ...]:
    contact_ms, usage = member.last_contact_ms, member.usage
    contact = "never" if contact_ms is None else f"{duration_text(contact_ms / 1000)} ago"
    lag = "" if member.lag is None else str(member.lag)
    cells = member.node, member.address, member.role, member.state.replace("_", " "), lag, contact, member.release
    if usage is None:
        return *cells, "", "", ""
    limit = f" of {size_text(usage.memory_max_bytes)}" if usage.memory_max_bytes else ""
    left_s = usage.certificate_left_s
    certificate = "" if left_s is None else duration_text(left_s) if left_s > 0 else "expired"
    return *cells, size_text(usage.memory_bytes) + limit, size_text(usage.disk_free_bytes), certificate
