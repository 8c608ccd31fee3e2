"""`typed-raft status --watch`: the console's overview in a terminal."""

import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import Final, Never

import msgspec

from protocol.health.cluster import MemberHealth
from protocol.health.lag import lag_text
from protocol.net.address import HostPort
from typed_raft.admin.node_client import Access
from typed_raft.admin.overview import Overview, Poller, read_overview
from util.durations import rough_duration
from util.tables import aligned
from util.terminal import as_line, as_text, unescaped
from util.wording import size_text

INTERVAL_S: Final = 1.0

_TITLES: Final = (
    "node",
    "address",
    "role",
    "health",
    "lag",
    "last contact",
    "release",
    "memory",
    "disk free",
    "certificate",
)


def watch_health(address: HostPort, access: Access, others: Sequence[HostPort], *, as_json: bool) -> Never:
    """Show the cluster's health until interrupted. Raises ClusterError if the first node cannot be queried."""
    poller = Poller(address, lambda each: read_overview(each, access), others)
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
    from rich.console import Console  # noqa: PLC0415  # slow, and every client subcommand imports this module
    from rich.live import Live  # noqa: PLC0415  # likewise
    from rich.text import Text  # noqa: PLC0415  # likewise

    def show(poller: Poller) -> None:
        text = Text(overview_text(poller.latest, poller.notes, is_stale=poller.is_stale))
        text.highlight_regex(r"\AAvailable|(?<=  )healthy", "green")
        text.highlight_regex(r"(?<=  )(catching up|no leader|stopping)", "yellow")
        text.highlight_regex(r"\AUn\w+|(?<=  )(unreachable|disk full|disk stalled|storage lost|expired)", "red")
        text.highlight_regex(r"\A.*", "bold")
        live.update(text, refresh=True)

    with Live(console=Console(file=unescaped(sys.stdout)), auto_refresh=False) as live:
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
    if health.available and traffic.p50_ms is not None and traffic.p99_ms is not None:
        figures.append(f"median latency {traffic.p50_ms:.1f} ms, p99 {traffic.p99_ms:.1f} ms")
    figures.append(f"{traffic.failed:,} failed")
    if health.archive_age_s is not None:
        figures.append(f"archive {rough_duration(health.archive_age_s)} behind")
    source = f"Cluster {health.cluster[:8]} in term {health.term}, as seen by node {health.node} at {when}."
    problems = (as_line(each.text) for each in health.problems)
    return as_text("\n".join((verdict, *notes, *problems, "", *aligned(rows), "", f"{', '.join(figures)}.", source)))


def _row(member: MemberHealth) -> tuple[str, ...]:
    contact_ms, usage = member.last_contact_ms, member.usage
    contact = "never" if contact_ms is None else f"{rough_duration(contact_ms / 1000)} ago"
    lag = lag_text(member.lag)
    cells = member.node, member.address, member.role, member.state.replace("_", " "), lag, contact, member.release
    if usage is None:
        return *cells, "", "", ""
    limit = f" of {size_text(usage.memory_max_bytes)}" if usage.memory_max_bytes else ""
    left_s = usage.certificate_left_s
    certificate = "" if left_s is None else rough_duration(left_s) if left_s > 0 else "expired"
    return *cells, size_text(usage.memory_bytes) + limit, size_text(usage.disk_free_bytes), certificate
