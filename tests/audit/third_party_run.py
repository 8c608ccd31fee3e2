"""A short run of third-party replicas, as the simulator records it.

0000 leads and answers; 0001 redirects, prints, and fails; one client's put wanders from 0001 to 0000, and is answered
there twice. The first request is due 2 s after the run began.
"""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import msgspec

from simulator.network.actions import Exit
from simulator.recording.network_trail import NetworkTrail
from simulator.recording.output_log import OutputLog
from simulator.scenarios.config import Config
from simulator.scenarios.ids import NodeId
from trail.network.events import FILE, Judgement, RunJudged

CLIENT: Final = "0013"
FIRST: Final = "0013-000001"
SECOND: Final = "0013-000002"
HOSTILE: Final = "<script>alert(1)</script>\x1b[2J\u202e\n</pre>"
NODES: Final = (NodeId("0000"), NodeId("0001"), NodeId("0002"))
EXPLANATION: Final = "0000 answered 0013-000002 at 1.003 s, and again at 1.004 s"
START_S: Final = 500.0
WAIT_S: Final = 2.0


class Stage:
    """The network of a run, with a clock that stands still unless it is moved."""

    def __init__(self, directory: Path) -> None:
        self.now = START_S
        self.network: Final = NetworkTrail(directory, clock=lambda: self.now, wall=lambda: self.now + 1e9)
        self._directory: Final = directory
        self._printed: Final = [OutputLog(directory, node, lambda: self.now - START_S - WAIT_S) for node in NODES]

    def at(self, seconds: float) -> None:
        """Set the time, in seconds after the first request."""
        self.now = START_S + WAIT_S + seconds

    def begin(self) -> None:
        """All replicas start, and say hello."""
        config = Config(lifetime=5, replicas=3, requests=1, mix=0.0, start_wait=WAIT_S)
        self.network.begin(config, scenario="watched", program="./student.py", seed=7)
        for node in NODES:
            self.network.started(node, 1)
        for node in NODES:
            self.network.ready(node, 1)

    def sends(self, src: str, dst: str, kind: str, fate: str = "delivered", **fields: object) -> int:
        """A replica sends another a message."""
        message = {"src": src, "dst": dst, "leader": "0000", "type": kind, **fields}
        return self.network.sent(NodeId(src), NodeId(dst), kind, json.dumps(message).encode(), fate)

    def asks(self, node: str, mid: str, first: str, value: str = "v") -> None:
        """The client sends a put."""
        message = {"type": "put", "src": CLIENT, "dst": node, "leader": "FFFF", "MID": mid, "key": "k", "value": value}
        self.network.request_sent(NodeId(node), json.dumps(message).encode(), first)

    def answers(self, node: str, kind: str, mid: str, verdict: str = "") -> None:
        """A replica answers it; the client may object."""
        message = {"src": node, "dst": CLIENT, "leader": "0000", "type": kind, "MID": mid}
        self.network.reply_sent(NodeId(node), json.dumps(message).encode())
        if verdict:
            self.network.reply_flagged(verdict)

    def prints(self, node: str, text: str, stream: str = "out") -> None:
        """A replica prints a line."""
        self._printed[NODES.index(NodeId(node))].listener(stream)(text.encode() + b"\n")

    def close(self, *broken: Judgement) -> None:
        """End the run, and record its checks."""
        self.network.close()
        for each in self._printed:
            each.close()
        judged = RunJudged(passed=not broken, checks=(*broken, Judgement(name="some state", held=True, detail="1 put")))
        with (self._directory / FILE).open("ab") as file:
            file.write(msgspec.json.encode(judged) + b"\n")


@contextmanager
def staged(directory: Path, *broken: Judgement) -> Iterator[Stage]:
    """A run that begins, and is judged at the end."""
    stage = Stage(directory)
    stage.begin()
    yield stage
    stage.close(*broken)


def watched_run(directory: Path) -> None:
    """Write the run that the module's docstring describes."""
    duplicate = Judgement(name="no duplicate answers", held=False, detail="1, allowed 0", explanation=(EXPLANATION,))
    with staged(directory, duplicate) as stage:
        stage.at(-1.0)
        stage.sends("0000", "0001", "beat", currentTerm=3)
        stage.at(0.0)
        stage.network.requests_begin()
        stage.at(1.0)
        stage.asks("0001", FIRST, FIRST)
        stage.prints("0001", f"not I: {HOSTILE}")
        stage.answers("0001", "redirect", FIRST)
        stage.at(1.001)
        stage.asks("0000", SECOND, FIRST)
        for at_s, node, fate in ((1.002, "0001", "cut off"), (1.0025, "0002", "delivered")):
            stage.at(at_s)
            stage.sends("0000", node, "copy", fate, currentTerm=3, entry={"MID": SECOND, "value": "v"}, note=HOSTILE)
        stage.at(1.003)
        stage.answers("0000", "ok", SECOND)
        stage.at(1.004)
        stage.answers("0000", "ok", SECOND, "duplicate")
        stage.at(2.0)
        number = stage.sends("0000", "0002", "late", "under way")
        stage.at(2.1)
        stage.network.arrived(number, is_received=True)
        stage.at(3.0)
        for line in ("Traceback (most recent call last):", '  File "student.py", line 3', "KeyError: 'k'"):
            stage.prints("0001", line, "err")
        stage.network.ended(NodeId("0001"), 1, "died", Exit(code=1, last_words="KeyError: 'k'"))
        stage.at(5.0)
        for node in ("0000", "0002"):
            stage.network.ended(NodeId(node), 1, "ended", Exit(code=-15, last_words=""))
