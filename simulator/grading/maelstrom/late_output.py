"""Detection of a node that does not flush its stdout or omits the newline, so that its messages arrive late.

Such a node fails like one with a broken Raft. It is not given a terminal, which would hide the fault, because Maelstrom
gives it a pipe too.
"""

import re
from collections import Counter
from dataclasses import dataclass, field, replace
from typing import Final

from simulator.grading.maelstrom.wire import INIT_CLIENT
from simulator.grading.outcomes import BUSY, Outcome
from simulator.real.pipe_hub import LAST_OUTPUT_S, SILENT_S
from simulator.run.notable_events import Entry
from util.wording import counted

_ADVICE: Final = (
    "This says nothing about the node's Raft. End each message with a newline and flush stdout: print(..., flush=True) "
    "in Python, fflush(stdout) in C, $stdout.sync = true in Ruby, Flush() on a bufio.Writer in Go. A filter after the "
    "node, such as grep or sed, buffers too."
)
_DESTINATION: Final = re.compile(rb'"dest"\s*:\s*"(\w+)"')
_GAP_S: Final = 0.02
"""Maximum seconds between two lines of one burst."""
_PAUSE_S: Final = 0.25
"""Minimum seconds of silence before a block."""
_PROMPT_S: Final = 0.01
_SHARE: Final = 0.25
"""The least share of all messages that are in blocks, and the greatest share of prompt reactions, for late output."""


@dataclass(slots=True, kw_only=True)
class _Burst:
    """Messages that a node has written at once, counted by their destination."""

    node: str
    at: float
    silence_s: float
    is_after_input_ended: bool = False
    lacks_newline: bool = False
    """True if not even its first message is followed by a newline."""
    counts: Counter[str] = field(default_factory=Counter)

    @property
    def is_block(self) -> bool:
        """True if it follows a silence, and has more than the one message for each peer that a timeout causes."""
        if self.is_after_input_ended and INIT_CLIENT in self.counts:
            return True
        to_peers = (count for name, count in self.counts.items() if name.startswith("n"))
        return self.silence_s >= (SILENT_S if self.is_after_input_ended else _PAUSE_S) and max(to_peers, default=0) > 1


class LateOutput:
    """Watches when the nodes read and write.

    A node that flushes may send a block too, as when it retransmits, but it reacts to many messages at once. So output
    counts as late if blocks are common and prompt reactions are rare, or if the end of its input releases a block.
    """

    def __init__(self) -> None:
        self._bursts: Final[dict[str, _Burst]] = {}
        self._blocks: Final[list[_Burst]] = []
        self._active_at: Final[dict[str, float]] = {}
        """The time at which each running node was started or resumed, or last wrote."""
        self._unanswered: Final[dict[tuple[str, str], float]] = {}
        """The time of the first message that a node has got from a peer since it last wrote to that peer."""
        self._messages = self._reactions = self._prompt_reactions = 0

    def note_running(self, now: float, node: str) -> None:
        """Note that a node was started or resumed."""
        self._active_at[node] = now

    def note_paused(self, node: str) -> None:
        """Note that a node was paused, so that its silence is not its own."""
        self._active_at.pop(node, None)

    def note_input(self, now: float, node: str, peer: str) -> None:
        """Note a message from `peer` to `node`."""
        if node in self._active_at:
            self._unanswered.setdefault((node, peer), now)

    def note_output(self, now: float, node: str, line: bytes, ended_at: float | None) -> None:
        """Note a line of a node, with its newline. `ended_at` is the end of the test, if that has passed."""
        if node not in self._active_at or (ended_at is not None and now > ended_at + 2 * LAST_OUTPUT_S):
            return
        at, is_over = (now, False) if ended_at is None else (ended_at, True)
        silence_s, self._active_at[node] = at - self._active_at[node], at
        burst = self._bursts.get(node)
        if burst is None or silence_s > _GAP_S:
            burst = self._bursts[node] = _Burst(node=node, at=at, silence_s=silence_s, is_after_input_ended=is_over)
            burst.lacks_newline = is_over and not line.endswith(b"\n")
        was_block = burst.is_block
        for destination in map(bytes.decode, _DESTINATION.findall(line)):
            self._messages += 1
            burst.counts[destination] += 1
            if (asked_at := self._unanswered.pop((node, destination), None)) is not None:
                self._reactions += 1
                self._prompt_reactions += now - asked_at <= _PROMPT_S
        if burst.is_block and not was_block:
            self._blocks.append(burst)

    def explained(self, outcome: Outcome) -> Outcome:
        """Return `outcome`, with late output as its reason if that is why the nodes did not start or proceed."""
        is_stalled = outcome.verdict != "passed" and outcome.evidence in {None, "no progress", "liveness", "no hello"}
        if not is_stalled or outcome.reason.startswith(BUSY) or (block := self._evidence()) is None:
            return outcome
        when = "only when its stdin was closed" if block.is_after_input_ended else "at once"
        seen = f"{counted(block.counts.total(), 'message')} came {when}, after {block.silence_s:.1f} s of silence"
        fault = "does not flush its stdout, so its messages come late and in blocks"
        if block.lacks_newline:
            fault = "does not end its messages with a newline"
            seen = f"its output ended with {counted(block.counts.total(), 'message')} and no newline"
        return replace(
            outcome,
            verdict="not tested" if outcome.verdict == "not tested" else "failed",
            evidence="no hello" if outcome.evidence == "no hello" else "protocol error",
            reason=f"{block.node} {fault}: {seen}",
            quoted=(),
            advice=_ADVICE,
            events=(Entry(at=block.at, text=f"from {block.node}, {seen}"),),
        )

    def _evidence(self) -> _Burst | None:
        is_common = sum(each.counts.total() for each in self._blocks) >= _SHARE * self._messages
        is_late = is_common and self._prompt_reactions <= _SHARE * self._reactions
        blocks = (each for each in self._blocks if is_late or each.is_after_input_ended)
        return max(blocks, key=lambda each: each.counts.total(), default=None)
