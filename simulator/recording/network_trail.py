"""Writing the network's own trail (`trail.network.events`) while a run goes on, when there is nothing better to do."""

from __future__ import annotations

import time
from collections import deque
from collections.abc import Callable
from pathlib import Path
from typing import Final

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

_BATCH: Final = 16
"""So many events are written in one go while a run is at rest: it is away for a fraction of a millisecond."""
_WAITING_MAX: Final = 5_000
_WAITING_BYTES_MAX: Final = 32_000_000
"""Beyond these, a lot is written with each event that comes, whoever has to wait for that."""


class NetworkTrail(RunObserver):
    """Keeps what it is told until the run is at rest, or there is much of it, and writes it to `network.jsonl`.

    `clock` is that of the replicas' trails.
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

    def begin(self, config: Config, *, scenario: str, program: str, seed: int) -> None:
        """The first line: what is played."""
        self._note(
            events.RunBegan(
                at=self._clock(),
                format=events.FORMAT,
                wall=self._wall(),
                scenario=unicode(scenario),
                program=unicode(program),
                seed=seed,
                start_wait=config.start_wait,
                replicas=replica_ids(config.replicas),
                clients=client_ids(config.replicas),
            )
        )

    def close(self) -> None:
        """Write what waits."""
        self._write(len(self._waiting))
        self._file.close()

    # --- what a witness is told ----------------------------------------------------------------------------------

    def noted(self, text: str) -> None:
        """Something happened to replicas or network, in words."""
        self._note(events.RunNoted(at=self._clock(), text=unicode(text)))

    def requests_begin(self) -> None:
        """The first request is due."""
        self._note(events.RequestsBegan(at=self._clock()))

    def started(self, replica: NodeId, process: int) -> None:
        """A process of a replica is started."""
        self._note(events.ReplicaStarted(at=self._clock(), replica=replica, process=process))

    def ready(self, replica: NodeId, process: int) -> None:
        """It has said hello."""
        self._note(events.ReplicaReady(at=self._clock(), replica=replica, process=process))

    def ended(self, replica: NodeId, process: int, state: str, how: Exit) -> None:
        """It is gone."""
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
        """A replica begins to say of itself that it leads."""
        self._note(events.LeaderNamed(at=self._clock(), leader=leader_term.leader, term=leader_term.term))

    def sent(self, src: NodeId, dst: NodeId, kind: str, payload: bytes, fate: Fate) -> int:
        """A replica has sent another a message."""
        self._number += 1
        message = self._kept(payload)
        self._note(
            events.DatagramSent(
                at=self._clock(), number=self._number, src=src, dst=dst, type=kind, fate=fate, message=message
            )
        )
        return self._number

    def arrived(self, number: int, *, is_received: bool) -> None:
        """A message that was under way has come."""
        self._note(events.DatagramArrived(at=self._clock(), number=number, is_received=is_received))

    def request_sent(self, replica: NodeId, payload: bytes, first: str) -> None:
        """A client has sent a request."""
        message = self._kept(payload)
        self._note(events.RequestSent(at=self._clock(), replica=replica, first=first, message=message))

    def reply_sent(self, replica: NodeId, payload: bytes) -> None:
        """A replica has answered a client."""
        message = self._kept(payload)
        self._answer = events.RequestAnswered(at=self._clock(), replica=replica, verdict="", message=message)
        self._note(self._answer)

    def reply_flagged(self, verdict: str) -> None:
        """Something is wrong with the answer that came last."""
        if self._answer is not None:
            self._answer.verdict = verdict

    def incorrect(self, replica: NodeId, payload: bytes, why: str) -> None:
        """A replica has sent what reaches nobody."""
        message = self._kept(payload)
        self._note(events.DatagramIncorrect(at=self._clock(), src=replica, why=why, message=message))

    def forged(self, replica: NodeId, payload: bytes) -> None:
        """A replica is sent a hostile datagram."""
        message = self._kept(payload)
        self._note(events.DatagramForged(at=self._clock(), dst=replica, message=message))

    def on_idle(self) -> bool:
        """Nothing else is to be done for some milliseconds: write a lot, and say whether that was not all."""
        self._write(_BATCH)
        return bool(self._waiting)

    # --- the file ------------------------------------------------------------------------------------------------

    def _kept(self, payload: bytes) -> msgspec.Raw:
        """The datagram as it is: it becomes readable when it is written."""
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
