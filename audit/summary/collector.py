"""The data of a run's summary, collected in one pass over its records."""

from array import array
from bisect import bisect_right
from collections import Counter, defaultdict
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Final, TypeAlias

from audit.reading.crashes import MachineCrash, MachineCrashes
from audit.reading.files import trail_file
from audit.reading.problems import Problem
from audit.reading.records import Event, Took
from audit.reading.times import times_of
from audit.reading.trails import NodeTrail, Trails
from audit.reading.whole_run import whole_run
from audit.summary.membership import Membership, Memberships
from audit.summary.requests import Latency, RequestCounts, Requests, latency_of
from audit.summary.roles import Campaign, Leadership, RoleChange, Roles
from audit.summary.snapshots import SnapshotCounts, Snapshots
from audit.summary.traffic import Traffic, TypeCount
from audit.timeline.filter import actor_of
from audit.timeline.text import name_of

Names: TypeAlias = tuple[str, ...]

_ENDED: Final = {"killed": "killed", "lost": "lost"}
"""The ways in which a process can end that only the simulator reports, because the replica cannot record them."""

_FRESH_MAX_S: Final = 5.0
"""Maximum seconds since a trail file was last written for its replica to count as still running.

Only a replica without traffic writes less often.
"""

POINTS: Final = 10


@dataclass(frozen=True, slots=True, kw_only=True)
class IncarnationSummary:
    """One process lifetime of a replica: the time span (seconds since the run began), ending and size of its trail."""

    name: str
    began_at: float
    ended_at: float
    ending: str
    """How the process ended: `stopped` (clean shutdown), `failed: <error>`, `running` (file just written) or `cut off`.

    A replica known only from the simulator's trail can also be `killed`, or `lost` if peers sent it messages before it
    had announced its start with a hello.
    """
    level: str
    records: int
    size_bytes: int
    by_actor: dict[str, int]
    shed: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Loss:
    """A report by `leader`, `at` seconds after the run began, that `node` lacks entries that it had acknowledged."""

    node: str
    leader: str
    at: float
    match_index: int
    """The highest log index that the follower had acknowledged."""


class Losses:
    """Collector of the `follower.lost_entries` events, by which leaders report followers that lost entries."""

    def __init__(self) -> None:
        self.found: Final[list[Loss]] = []

    def observe(self, name: str, event: Event, at: float) -> None:
        """Record a loss if `event`, from the trail `name`, is `follower.lost_entries`."""
        if event.event == "follower.lost_entries":
            node, match_index = str(event.fields.get("peer")), event.fields.get("match_index")
            self.found.append(
                Loss(node=node, leader=name, at=at, match_index=match_index if isinstance(match_index, int) else 0)
            )


@dataclass(frozen=True, slots=True, kw_only=True)
class Progress:
    """The commit index of each replica, by name, at each of `times` (seconds since the run began)."""

    times: tuple[float, ...]
    applied: dict[str, tuple[int, ...]]


class _Steps:
    """One replica's commit index over time, in arrays of 16 bytes per sample because there may be millions."""

    def __init__(self) -> None:
        self.times: Final = array("d")
        self.lasts: Final = array("q")

    def add(self, at: float, last: int) -> None:
        """Record that the commit index reached `last` at time `at`."""
        self.times.append(at)
        self.lasts.append(last)


class Commits:
    """Collector of each replica's applied log index over time."""

    def __init__(self) -> None:
        self._steps: Final[defaultdict[str, _Steps]] = defaultdict(_Steps)

    def observe(self, name: str, event: Event, at: float) -> None:
        """Record the index that replica `name` reached by applying committed entries or by loading a snapshot."""
        last = event.fields.get("last")
        if event.event in {"entry.committed", "state.replaced"} and isinstance(last, int):
            self._steps[name].add(at, last)

    @property
    def highest(self) -> int:
        """The highest log index that any replica applied."""
        return max((steps.lasts[-1] for steps in self._steps.values()), default=0)

    def rate(self) -> float | None:
        """Return entries per second between the first and last commit of the run, or None if no time passed."""
        begin, first = min(((steps.times[0], steps.lasts[0]) for steps in self._steps.values()), default=(0.0, 0))
        end = max((steps.times[-1] for steps in self._steps.values()), default=0.0)
        return (self.highest - first) / (end - begin) if end > begin else None

    def progress(self, names: tuple[str, ...], begin: float, end: float) -> Progress:
        """Sample each replica's applied index at `POINTS` evenly spaced times between `begin` and `end`."""
        times = tuple(begin + (end - begin) * point / POINTS for point in range(1, POINTS + 1))
        return Progress(times=times, applied={name: self._at(name, times) for name in names})

    def _at(self, name: str, times: tuple[float, ...]) -> tuple[int, ...]:
        steps = self._steps.get(name, _Steps())
        places = [bisect_right(steps.times, at) for at in times]
        return tuple(steps.lasts[place - 1] if place else 0 for place in places)


@dataclass(frozen=True, slots=True, kw_only=True)
class Summary:
    """All data in the summary of a run. Times are in seconds since the run began."""

    directory: Path
    duration_s: float
    problems: tuple[Problem, ...]
    lives: tuple[IncarnationSummary, ...]
    campaigns: tuple[Campaign, ...]
    leaderships: tuple[Leadership, ...]
    turns: dict[str, list[RoleChange]]
    terms_without_leader: tuple[int, ...]
    terms_with_two_leaders: tuple[tuple[int, Names], ...]
    progress: Progress
    commit_rate: float | None
    """Committed entries per second, between the first commit and the last."""
    snapshots: dict[str, SnapshotCounts]
    requests: dict[str, RequestCounts]
    latencies: dict[str, Latency]
    fails: dict[str, int]
    messages: tuple[TypeCount, ...]
    """Message counts by type; empty if the trail level does not record messages."""
    dropped: dict[str, int]
    losses: tuple[Loss, ...] = ()
    """Cases in which a follower lost entries that it had acknowledged."""
    memberships: tuple[Membership, ...] = ()
    """Successive cluster memberships; empty if the log contains no membership entries."""
    crashes: tuple[MachineCrash, ...] = ()
    """The lines of a user's machine at which a request has crashed."""

    @property
    def began_at(self) -> float:
        """Time of the first record; negative if second 0 is the first client request."""
        return min(life.began_at for life in self.lives)

    @property
    def ended_at(self) -> float:
        """Time of the last record, in seconds."""
        return self.began_at + self.duration_s

    @property
    def names(self) -> Names:
        """Names of the trails, one for each replica incarnation, in order."""
        return tuple(life.name for life in self.lives)


def summary_of(trails: Trails, *, now_s: float) -> Summary:
    """Build the summary of a run. `now_s` (Unix time) is used to detect replicas that are still running."""
    return _Collector(trails).summary(now_s)


class _Collector:
    """A single pass over all records in causal order, feeding each record to the collector of each section."""

    def __init__(self, trails: Trails) -> None:
        self._trails: Final = trails
        self._times: Final = times_of(trails)
        self._roles: Final = Roles()
        self._requests: Final = Requests()
        self._commits: Final = Commits()
        self._snapshots: Final = Snapshots()
        self._losses: Final = Losses()
        self._memberships: Final = Memberships()
        self._crashes: Final = MachineCrashes()
        self._traffic: Final = Traffic(_replicas(trails), trails.network)
        self._by_actor: Final[defaultdict[str, Counter[str]]] = defaultdict(Counter)
        # In the order of the page, because a message's fate depends on whether its receiver's trail has ended.
        of_replica = cache(trail_file)
        own = (each for each in whole_run(trails) if trails.is_seen_only or of_replica(each.file) is not None)
        for position, located in enumerate(own):
            record = located.record
            self._traffic.record(position, record)
            self._by_actor[name_of(located)][actor_of(record)] += 1
            if isinstance(record, Event):
                self._observe(name_of(located), record)
                self._crashes.observe(located)
            elif isinstance(record, Took):
                self._requests.take(name_of(located), record)
                self._snapshots.take(name_of(located), record)

    def _observe(self, name: str, event: Event) -> None:
        at = self._times.since_start(event)
        self._roles.observe(name, event, at)
        self._requests.observe(name, event)
        self._commits.observe(name, event, at)
        self._losses.observe(name, event, at)
        self._memberships.observe(name, event, at)
        self._snapshots.observe(name, event)
        self._traffic.observe(event)

    def summary(self, now_s: float) -> Summary:
        """Assemble the summary from the collected data; `now_s` is the current Unix time."""
        trails = self._trails
        lives = tuple(self._life(trail, now_s) for trail in trails.nodes)
        begin, end = min(life.began_at for life in lives), max(life.ended_at for life in lives)
        return Summary(
            directory=trails.directory,
            duration_s=end - begin,
            problems=trails.problems,
            lives=lives,
            campaigns=tuple(sorted(self._roles.campaigns, key=lambda campaign: campaign.began_at)),
            leaderships=tuple(self._roles.leaderships),
            turns=self._roles.turns,
            terms_without_leader=self._roles.terms_without_leader(),
            terms_with_two_leaders=tuple(self._roles.terms_with_two_leaders()),
            progress=self._commits.progress(tuple(life.name for life in lives), begin, end),
            commit_rate=self._commits.rate(),
            snapshots=self._snapshots.nodes,
            requests=self._requests.nodes,
            latencies={kind: of for kind, all_ms in self._requests.latencies_ms.items() if (of := latency_of(all_ms))},
            fails=dict(self._requests.fails),
            messages=self._traffic.types(),
            dropped=dict(self._traffic.dropped.most_common()),
            losses=tuple(self._losses.found),
            memberships=tuple(self._memberships.found),
            crashes=self._crashes.found,
        )

    def _life(self, trail: NodeTrail, now_s: float) -> IncarnationSummary:
        files = [(self._trails.directory / file).stat() for file in trail.files]
        return IncarnationSummary(
            name=trail.name,
            began_at=self._times.since_start(trail.records[0].record),
            ended_at=self._times.since_start(trail.records[-1].record),
            ending=_ending(trail, is_fresh=now_s - max(file.st_mtime for file in files) < _FRESH_MAX_S),
            level=trail.level,
            records=len(trail.records),
            size_bytes=sum(file.st_size for file in files),
            by_actor=dict(self._by_actor[trail.name].most_common()),
            shed=trail.shed,
        )


def _replicas(trails: Trails) -> set[str]:
    """Return the ids of all replicas that have a trail or are listed as a peer in one."""
    named = (trail.opened.peers for trail in trails.nodes if trail.opened is not None)
    return {trail.node for trail in trails.nodes}.union(*named)


def _ending(trail: NodeTrail, *, is_fresh: bool) -> str:
    """Classify how a trail ends. The stop event need not be the last record, as other threads keep writing briefly."""
    for located in reversed(trail.records[-100:]):
        event = located.record
        if isinstance(event, Event) and event.event == "node.failed":
            return f"failed: {event.fields.get('error')}"
        if isinstance(event, Event) and event.event == "node.stopped":
            return _ENDED.get(str(event.fields.get("how")), "stopped")
    return "running" if is_fresh else "cut off"
