"""Execution of a configuration's events: kills, restarts, partitions, and network and disk faults."""

import random
from collections import Counter
from collections.abc import Callable
from typing import Final, TypeAlias, assert_never

from simulator.clients.clients import Clients
from simulator.network.actions import Action, Disturb, FailDisk, HangStore, Pause, Reset, Resume, Terminate
from simulator.network.actions import ChangeMembers as ChangeMembersNow
from simulator.network.actions import HandOver as HandOverNow
from simulator.network.actions import Wipe as WipeDisk
from simulator.network.cluster import Cluster, State
from simulator.network.network import Fault, Network
from simulator.network.scheduler import Scheduler
from simulator.network.selection import ReplicaSelector
from simulator.run.failover import Failovers
from simulator.run.links import Change, Links
from simulator.run.notable_events import Journal
from simulator.run.unseating import Unseating
from simulator.scenarios.events import (
    AnyEvent,
    Buffers,
    Caption,
    ChangeMembers,
    Corrupt,
    CutLink,
    Delay,
    DiskError,
    DiskFault,
    DiskFlip,
    DiskFull,
    DiskHang,
    DiskMisdirect,
    Drops,
    Duplicate,
    Flood,
    HandOver,
    Heal,
    Hostile,
    KillLeader,
    KillNonLeader,
    LateTimers,
    PartEasy,
    PartEnd,
    PartHard,
    PartLeader,
    PartOneway,
    PartStar,
    Reorder,
    ResetConnections,
    Restart,
    RestartAll,
    Slow,
    StoreHang,
    Unseat,
    Wipe,
    needs_leader,
    type_of,
)
from simulator.scenarios.events import Pause as PauseEvent
from simulator.scenarios.events import Resume as ResumeEvent
from simulator.scenarios.ids import NodeId

_ToReplicas: TypeAlias = (
    KillLeader | KillNonLeader | Restart | RestartAll | Wipe | PauseEvent | ResumeEvent | HandOver | ChangeMembers
)


class Script:
    """Executes configured events; an event that needs a leader is deferred until a live leader is known.

    `injected` counts the events applied to replicas and network, by event type.
    """

    def __init__(
        self,
        *,
        cluster: Cluster,
        network: Network,
        clients: Clients,
        journal: Journal,
        failovers: Failovers,
        choice: ReplicaSelector,
        act: Callable[[Action], None],
        set_hostility: Callable[[float, float], None],
        flood: Callable[[float, int], None],
        ask: Callable[[float, NodeId | None], None],
        restart_at: Callable[[float, NodeId], None],
        durable: bool,
        scheduler: Scheduler,
        rng: random.Random,
    ) -> None:
        self._cluster: Final = cluster
        self._network: Final = network
        self._clients: Final = clients
        self._journal: Final = journal
        self._failovers: Final = failovers
        self._choice: Final = choice
        self._act: Final = act
        self._set_hostility: Final = set_hostility
        self._flood: Final = flood
        self._restart_at: Final = restart_at
        self._durable: Final = durable
        self._rng: Final = rng
        self.unseating: Final = Unseating(scheduler, rng, happen=self.happen, leader=choice.leader, ask=ask)
        self._links: Final = Links(
            cluster=cluster,
            partition=network.partition,
            clients=clients,
            journal=journal,
            failovers=failovers,
            choice=choice,
        )
        self._waiting: list[AnyEvent] = []
        self.injected: Final[Counter[str]] = Counter()

    def happen(self, now: float, event: AnyEvent) -> None:
        """Execute `event` now, or defer it if it needs a leader and none is known."""
        if needs_leader(event) and self._choice.leader() is None:
            self._journal.add(now, f"{type_of(event)} waits until a leader is known")
            self._waiting.append(event)
        else:
            self._perform(now, event)

    def leader_may_be_known(self, now: float) -> None:
        """Execute the deferred events if a leader is now known."""
        while self._waiting and self._choice.leader() is not None:
            self._perform(now, self._waiting.pop(0))

    def give_up(self, now: float) -> None:
        """Write to the journal, at the end of the run, which deferred events never found a leader."""
        for event in self._waiting:
            self._journal.add(now, f"{type_of(event)} of {event.time:g} s never happened: no leader was known")

    def _perform(self, now: float, event: AnyEvent) -> None:
        if not isinstance(event, Caption | Heal | PartEnd | ResumeEvent):
            self.injected[type_of(event)] += 1
        match event:
            case (
                KillLeader()
                | KillNonLeader()
                | Restart()
                | RestartAll()
                | Wipe()
                | PauseEvent()
                | ResumeEvent()
                | HandOver()
                | ChangeMembers()
            ):
                self._to_replicas(now, event)
            case (
                DiskFull() | DiskError() | DiskHang() | DiskFlip() | DiskMisdirect() | StoreHang() | ResetConnections()
            ):
                self._to_machine(now, event)
            case PartEasy() | PartHard() | PartLeader() | PartOneway() | PartStar() | CutLink() | PartEnd():
                self._to_links(now, event)
            case Drops() | Duplicate() | Delay() | Reorder() | Corrupt() | Hostile() | Flood():
                self._to_messages(now, event)
            case Unseat():
                self._journal.add(now, f"{event.times} leaders, one after another, are taken away from now on")
                self.unseating.set(now, event)
            case Slow() | LateTimers() | Buffers():
                self._journal.add(now, describe_disturbance(event))
                self._act(Disturb(event=event))
            case Heal():
                self._heal(now)
            case Caption():
                self._journal.caption = event.text
                self._journal.add(now, event.text)
            case _:
                assert_never(event)

    def _to_messages(self, now: float, event: Fault | Hostile | Flood) -> None:
        """Apply a message fault, or add extra traffic (hostile datagrams, a request flood)."""
        match event:
            case Hostile():
                self._set_hostility(now, event.per_second)
                self._journal.add(now, f"{event.per_second:g} hostile datagrams a second to each replica from now on")
            case Flood():
                self._journal.add(now, f"{event.requests} requests more, all at once")
                self._flood(now, event.requests)
            case _:
                self._network.faults.set(event)
                kind = "" if isinstance(event, Reorder | Corrupt) or not event.only else f"{event.only} "
                self._journal.add(now, f"{type_of(event)} of {event.rate:.0%} of the {kind}messages from now on")

    def _to_links(self, now: float, event: Change) -> None:
        if isinstance(event, PartEnd):
            self._give_up_partitions()
        self._links.change(now, event)

    def _give_up_partitions(self) -> None:
        """Cancel the partition events that are still waiting for a leader."""
        kinds = PartEasy | PartLeader | PartOneway | PartStar | CutLink
        self._waiting = [other for other in self._waiting if not isinstance(other, kinds)]

    def _heal(self, now: float) -> None:
        self._give_up_partitions()
        self._links.open_all()
        self._network.heal()
        self._set_hostility(now, 0.0)
        self.unseating.end()
        self._act(Disturb(event=None))
        self._journal.add(now, "network and machines are healed of everything")

    # --- replicas ----------------------------------------------------------------------------------------------

    def _to_replicas(self, now: float, event: _ToReplicas) -> None:
        match event:
            case KillLeader():
                self._kill(now, self._choice.of("leader"))
            case KillNonLeader():
                self._kill(now, self._choice.of("follower"))
            case Restart():
                self._restart(now, self._choice.of(event.replica), event.after_s)
            case RestartAll():
                self._restart_all(now, event.after_s)
            case Wipe():
                self._wipe(now, self._choice.of(event.replica), event.after_s)
            case PauseEvent():
                self._pause(now, self._choice.of(event.replica), stops_clock=event.stops_clock)
            case ResumeEvent():
                self._resume(now, event.replica)
            case HandOver():
                self._hand_over(now, self._choice.of(event.replica))
            case ChangeMembers():
                self._change_members(now, event)
            case _:
                assert_never(event)

    def _kill(self, now: float, name: NodeId | None, *, by_force: bool = False) -> None:
        if name is None:
            self._journal.add(now, "there is no replica left to kill")
            return
        led = name == self._choice.leader()
        self._cluster.replicas[name].state = State.KILLED
        self._clients.forget_leader(name)
        if led:
            self._cluster.leader = None
            self._failovers.begin(now, name, "killed")
        self._journal.add(now, f"killed {name}, {'the leader' if led else 'which did not lead'}")
        self._act(Terminate(replica=name, by_force=by_force))

    def _restart(self, now: float, name: NodeId | None, after_s: float) -> None:
        """Kill a replica and schedule its restart; requests pending at the old process never get a reply."""
        if name is None:
            self._journal.add(now, "there is no such replica to restart")
            return
        self._kill(now, name, by_force=self._durable)
        self._clients.forget_waiting(name)
        self._restart_at(now + after_s, name)

    def _wipe(self, now: float, name: NodeId | None, after_s: float) -> None:
        """Restart a replica with an empty disk."""
        self._restart(now, name, after_s)
        if name is not None:
            self._cluster.replicas[name].is_wiped = True
            self._cluster.replicas[name].may_fail = False
            self._act(WipeDisk(replica=name))
            self._journal.add(now, f"the disk of {name} is lost")

    def _restart_all(self, now: float, after_s: float) -> None:
        """Kill all live replicas, and restart them in random order within `after_s` seconds."""
        names = self._cluster.living()
        self._rng.shuffle(names)
        for number, name in enumerate(names, start=1):
            self._restart(now, name, after_s * number / len(names))

    def _to_machine(self, now: float, event: DiskFault | StoreHang | ResetConnections) -> None:
        if isinstance(event, StoreHang):
            self._hang_store(now, self._choice.of(event.replica), event.lasts_ms / 1000)
        elif isinstance(event, ResetConnections):
            self._reset_connections(now, self._choice.of(event.replica), event.peers)
        else:
            self._inject_disk_fault(now, event)

    def _inject_disk_fault(self, now: float, event: DiskFault) -> None:
        """Inject a disk fault; after an I/O error or corruption, the replica may exit without failing the run."""
        name = self._choice.of(event.replica)
        if name is None:
            self._journal.add(now, "there is no such replica whose disk could fail")
            return
        if isinstance(event, DiskError | DiskFlip | DiskMisdirect):
            self._cluster.replicas[name].may_fail = True
        self._journal.add(now, describe_disk_fault(name, event))
        self._act(FailDisk(replica=name, event=event))

    def _pause(self, now: float, name: NodeId | None, *, stops_clock: bool) -> None:
        if name is None or self._cluster.replicas[name].state is not State.UP:
            self._journal.add(now, "there is no such replica to pause")
            return
        led = name == self._choice.leader()
        self._cluster.replicas[name].state = State.PAUSED
        if led:
            self._failovers.begin(now, name, "paused")
        self._journal.add(now, f"paused {name}{', the leader' if led else ''}")
        if stops_clock:
            self._journal.add(now, f"the clock of {name} has stopped")
        self._act(Pause(replica=name, stops_clock=stops_clock))

    def _hand_over(self, now: float, name: NodeId | None) -> None:
        if name is None or self._cluster.replicas[name].state is not State.UP:
            self._journal.add(now, "there is no such replica to hand over what it leads")
            return
        self._journal.add(now, f"{name} is to hand over what it leads")
        self._act(HandOverNow(replica=name))

    def _hang_store(self, now: float, name: NodeId | None, seconds: float) -> None:
        if name is None or self._cluster.replicas[name].state is not State.UP:
            self._journal.add(now, "there is no such replica whose store could hang")
            return
        self._journal.add(now, f"the store of {name} hangs for {seconds:g} s")
        self._act(HangStore(replica=name, seconds=seconds))

    def _reset_connections(self, now: float, name: NodeId | None, peers: int) -> None:
        if name is None:
            self._journal.add(now, "there is no such replica whose connections could be reset")
            return
        self._journal.add(now, f"the connections from {name} to {peers} of its peers are reset")
        self._act(Reset(replica=name, peers=peers))

    def _change_members(self, now: float, event: ChangeMembers) -> None:
        """Request a membership change; a replica that is replaced is killed permanently."""
        name = None if event.change in {"join", "learn", "promote"} else self._choice.of(event.replica)
        if event.change == "replace" and name is not None:
            self._kill(now, name, by_force=True)
            self._clients.forget_waiting(name)
        self._journal.add(now, f"members are to change: {event.change}{f' {name}' if name else ''}")
        self._act(ChangeMembersNow(change=event.change, replica=name))

    def _resume(self, now: float, wanted: str) -> None:
        if wanted == "all":
            self._waiting = [other for other in self._waiting if not isinstance(other, PauseEvent)]
        for name, replica in self._cluster.replicas.items():
            if replica.state is State.PAUSED and wanted in {"all", name}:
                replica.state = State.UP
                self._journal.add(now, f"resumed {name}")
                self._act(Resume(replica=name))
        self._failovers.give_back("paused")


def describe_disturbance(event: Slow | LateTimers | Buffers) -> str:
    """Return the journal line for an event that slows actors, delays timers or limits socket buffers."""
    match event:
        case Slow():
            who = "actors wait" if event.actor == "any" else f"each {event.actor} waits"
            return f"before {event.rate:.0%} of all messages, {who} up to {event.max_ms:g} ms from now on"
        case LateTimers():
            return f"timers fire up to {event.max_ms:g} ms late from now on"
        case Buffers():
            return f"a socket holds {event.datagrams or 'any number of'} datagrams of replicas from now on"


def describe_disk_fault(name: NodeId, event: DiskFault) -> str:
    """Return the journal line for a fault on the disk of replica `name`."""
    disk = f"the disk of {name}"
    match event:
        case DiskFull():
            return f"{disk} is full from now on"
        case DiskError():
            return f"{disk} reports an error from now on"
        case DiskHang():
            return f"{disk} hangs from now on"
        case _:
            what = "a bit is flipped" if isinstance(event, DiskFlip) else "data is written to the wrong place"
            return f"on {disk}, {what}"
