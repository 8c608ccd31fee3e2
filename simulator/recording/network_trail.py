"""Writer of the network trail (format: `trail.network.events`), which defers file writes to the run's idle time."""

import time
from collections import deque
from collections.abc import Callable
from pathlib import Path
from typing import Final, TypeAlias

import msgspec

from simulator.network.actions import Exit
from simulator.network.cluster import LeaderTerm
from simulator.network.observer import RunObserver
from simulator.recording.run_file import RunFile
from simulator.scenarios.config import Config
from simulator.scenarios.ids import NodeId, client_ids, replica_ids
from trail.network import events
from trail.network.display import as_json, unicode
from trail.network.events import Event, Fate

_Ids: TypeAlias = tuple[tuple[NodeId, ...], tuple[NodeId, ...]]
"""The IDs of the replicas, and those of the clients."""

_BATCH: Final = 16
"""Number of events written per idle moment, which blocks the run for a fraction of a millisecond."""
_WAITING_MAX: Final = 5_000
_WAITING_BYTES_MAX: Final = 32_000_000
"""Maximum buffered events and bytes. Beyond either, each new event forces a batch write, even if that delays
the run.
"""


class NetworkTrail(RunObserver):
    """Observer that buffers a run's events and writes them to `network.jsonl` when the run is idle or the buffer is
    full.

    `clock` must be the clock used in the replicas' trails.
    """

    def __init__(
        self,
        directory: Path,
        *,
        clock: Callable[[], float] = time.monotonic,
        wall: Callable[[], float] = time.time,
    ) -> None:
        self._file: Final = RunFile(directory / events.FILE)
        self._clock: Final = clock
        self._wall: Final = wall
        self._encode: Final = msgspec.json.Encoder().encode
        self._waiting: Final[deque[Event]] = deque()
        self._waiting_bytes = 0
        self._number = 0
        self._answer: events.RequestAnswered | None = None

    def begin(self, config: Config, *, scenario: str, program: str, seed: int, ids: _Ids | None = None) -> None:
        """Record the trail's first line: scenario, program, seed and node IDs. `ids` replaces the usual IDs."""
        replicas, clients = ids or (replica_ids(config.replicas), client_ids(config.replicas))
        self._note(
            events.RunBegan(
                at=self._clock(),
                format=events.FORMAT,
                wall=self._wall(),
                scenario=unicode(scenario),
                program=unicode(program),
                seed=seed,
                start_wait=config.start_wait,
                replicas=replicas,
                clients=clients,
            )
        )

    def close(self) -> None:
        """Write all buffered events and close the file."""
        self._write(len(self._waiting))
        self._file.close()

    # --- observer callbacks ------------------------------------------------------------------------------------------

    def noted(self, text: str) -> None:
        """Record a journal line about the replicas or the network."""
        self._note(events.RunNoted(at=self._clock(), text=unicode(text)))

    def requests_begin(self) -> None:
        """Record that the client load starts."""
        self._note(events.RequestsBegan(at=self._clock()))

    def started(self, replica: NodeId, process: int) -> None:
        """Record that a replica's process was started."""
        self._note(events.ReplicaStarted(at=self._clock(), replica=replica, process=process))

    def ready(self, replica: NodeId, process: int) -> None:
        """Record that a replica's process has sent hello."""
        self._note(events.ReplicaReady(at=self._clock(), replica=replica, process=process))

    def ended(self, replica: NodeId, process: int, state: str, how: Exit) -> None:
        """Record that a replica's process has exited."""
        self._note(
            events.ReplicaEnded(
                at=self._clock(),
                replica=replica,
                process=process,
                how=state,
                code=how.code,
                last_words=unicode(how.last_words),
            )
        )

    def leader_changed(self, leader_term: LeaderTerm) -> None:
        """Record that a replica has started to name itself as leader."""
        self._note(events.LeaderNamed(at=self._clock(), leader=leader_term.leader, term=leader_term.term))

    def sent(self, src: NodeId, dst: NodeId, kind: str, payload: bytes, fate: Fate) -> int:
        """Record a message between replicas, and return its sequence number."""
        self._number += 1
        message = self._kept(payload)
        self._note(
            events.DatagramSent(
                at=self._clock(), number=self._number, src=src, dst=dst, type=kind, fate=fate, message=message
            )
        )
        return self._number

    def arrived(self, number: int, *, is_received: bool) -> None:
        """Record the arrival of a message that was in flight."""
        self._note(events.DatagramArrived(at=self._clock(), number=number, is_received=is_received))

    def request_sent(self, replica: NodeId, payload: bytes, first: str) -> None:
        """Record a client request; `first` is the MID of the request's first attempt."""
        message = self._kept(payload)
        self._note(events.RequestSent(at=self._clock(), replica=replica, first=first, message=message))

    def reply_sent(self, replica: NodeId, payload: bytes) -> None:
        """Record a replica's reply to a client."""
        message = self._kept(payload)
        self._answer = events.RequestAnswered(at=self._clock(), replica=replica, verdict="", message=message)
        self._note(self._answer)

    def reply_flagged(self, verdict: str) -> None:
        """Mark the most recently recorded reply as a duplicate or as incorrect."""
        if self._answer is not None:
            self._answer.verdict = verdict

    def incorrect(self, replica: NodeId, payload: bytes, why: str) -> None:
        """Record a datagram that was discarded because it violates the simulator protocol."""
        message = self._kept(payload)
        self._note(events.DatagramIncorrect(at=self._clock(), src=replica, why=why, message=message))

    def forged(self, replica: NodeId, payload: bytes) -> None:
        """Record a malformed datagram that the simulator sent to a replica."""
        message = self._kept(payload)
        self._note(events.DatagramForged(at=self._clock(), dst=replica, message=message))

    def on_idle(self) -> bool:
        """Write one batch of buffered events; return True if more remain."""
        self._write(_BATCH)
        return bool(self._waiting)

    # --- the file ------------------------------------------------------------------------------------------------

    def _kept(self, payload: bytes) -> msgspec.Raw:
        """Wrap a raw payload for buffering and count its size; conversion to JSON is deferred until it is written."""
        self._waiting_bytes += len(payload)
        return msgspec.Raw(payload)

    def _note(self, event: Event) -> None:
        if len(self._waiting) >= _WAITING_MAX or self._waiting_bytes >= _WAITING_BYTES_MAX:
            self._write(_BATCH)
        self._waiting.append(event)

    def _write(self, count: int) -> None:
        lot = [self._line(self._waiting.popleft()) for _ in range(min(count, len(self._waiting)))]
        if lot:
            self._file.write(b"".join(lot))

    def _line(self, event: Event) -> bytes:
        if isinstance(event, _WITH_MESSAGE):
            payload = bytes(event.message)
            self._waiting_bytes -= len(payload)
            event.message = as_json(payload)
        return self._encode(event) + b"\n"


_WITH_MESSAGE: Final = (
    events.DatagramSent,
    events.RequestSent,
    events.RequestAnswered,
    events.DatagramIncorrect,
    events.DatagramForged,
)
