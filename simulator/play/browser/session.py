"""A session that the prompt shares with the page. The page's requests are executed while the prompt waits."""

import math
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import dataclass
from queue import Empty, SimpleQueue
from typing import Annotated, Final

import msgspec

from simulator.manual.profiles import PAPER
from simulator.play.browser.machine import forms
from simulator.play.browser.picture import Data, Film
from simulator.play.browser.reading import Reading
from simulator.play.commands import SECONDS_MAX
from simulator.play.language import CommandError, name_of
from simulator.play.lesson import LESSONS
from simulator.play.real import RealCluster
from simulator.play.session import Session
from simulator.virtual.stepped.cluster import SteppedCluster
from trail.network.display import unicode
from util.terminal import as_text

_TERMINAL_ONLY: Final = ("save", "page", "quit")
_LEFT_OUT: Final = (*_TERMINAL_ONLY, "logs", "status")
"""The commands that the page leaves out of a lesson. It always shows the logs and the status."""
_TICKS_PER_S: Final = 10_000
_BLOCKS_KEPT: Final = 200
_POLL_S: Final = 0.02


class PageRequest(msgspec.Struct, forbid_unknown_fields=True):
    """A request of the page: a `command`, to `run` for some seconds, a `lesson`, its `next` step, or only the state.

    `seen` is the number of the last block of the transcript that it has.
    """

    command: str | None = None
    is_click: bool = False
    """The command is that of a button, which adds `&` without the user's wish."""
    run: Annotated[float, msgspec.Meta(ge=0, le=1)] = 0.0
    lesson: str | None = None
    next: bool = False
    is_first: bool = False
    """The page has just been loaded, and needs the film of the latest command."""
    seen: int = 0
    starts: int = 0
    """The number of starts of a lesson or of free play that the page knows of. Another tab may have made one more."""


@dataclass(slots=True)
class _Block:
    """A command and its output. Events that no command has caused have an empty command."""

    number: int
    command: str
    lines: list[str]
    is_refused: bool = False


class SharedSession(Session):
    """A session that keeps its transcript and films its commands. `lessons` are those that the page may start."""

    def __init__(
        self, cluster: SteppedCluster | RealCluster, options: str, lessons: Mapping[str, Sequence[str]]
    ) -> None:
        super().__init__(cluster, options)
        self._lessons: Final = lessons
        self._own_profile: Final = cluster.profile
        """The profile of free play, and of the user's own file."""
        self._lesson = Reading("", (), self, _LEFT_OUT)
        self._requests: Final = SimpleQueue[tuple[PageRequest, Future[Future[Data]]]]()
        self._thread: Final = ThreadPoolExecutor(1)
        """Lasts as long as the session, because Linux ends a replica with the thread that has started it."""
        self._film: Final = Film()
        self._forms: Final = None if cluster.machine is None else forms(cluster.machine)
        self._blocks = deque([_Block(0, "", [])], maxlen=_BLOCKS_KEPT)
        self._starts = 0
        self._waiting: tuple[float, int] | None = None
        """The start and the ticks so far of the `wait` that the page is extending."""

    def close(self) -> None:
        """End the thread that executes the page's requests."""
        self._thread.shutdown()

    def reply(self, request: PageRequest) -> Data:
        """Queue a request of the page, from any thread, and wait for its result."""
        result = Future[Future[Data]]()
        self._requests.put((request, result))
        return result.result().result()

    def idle(self, must_stop: Callable[[], bool]) -> None:
        """Execute the page's requests, and do the session's background work between them."""
        while not must_stop():
            if self._requests.empty():
                super().idle(lambda: must_stop() or not self._requests.empty())
            with suppress(Empty):
                request, result = self._requests.get(timeout=_POLL_S)
                result.set_result(handling := self._thread.submit(self._handle, request))
                wait([handling])
        self._end_wait()

    def execute(self, line: str) -> list[str]:
        """Execute a line of the prompt or the page, and add it to the transcript."""
        self._end_wait()
        line = self._lesson.adopt(line.strip())
        self._start_film()
        try:
            lines = super().execute(line)
        except CommandError as error:
            self._add(line, [str(error)], is_refused=True)
            self._lesson.follow(line, is_refused=True)
            raise
        self._lesson.follow(line, is_refused=False)
        if name_of(line):
            self._add(line, lines)
        return lines

    def start_lesson(self, name: str) -> None:
        """Begin a lesson, or free play if there is none of that name. In virtual time, the cluster starts afresh."""
        self._end_wait()
        profile = PAPER if name in LESSONS else self._own_profile
        if (self.history or profile is not self.cluster.profile) and isinstance(self.cluster, SteppedCluster):
            self.start_over(profile)
            self._add("", ["A new cluster has started."])
            self._blocks = deque([self._blocks[-1]], maxlen=_BLOCKS_KEPT)
        self._film.clear()
        self._starts += 1
        self.script = self._lessons.get(name, ())
        self._lesson = Reading(name if name in self._lessons else "", self.script, self, _LEFT_OUT)

    def _handle(self, request: PageRequest) -> Data:
        if request.lesson is not None:
            self.start_lesson(request.lesson)
        elif request.next:
            self._go_on()
        elif request.command is not None:
            self._execute_for_page(self._lesson.adopt(request.command, ignores_waiting=request.is_click))
        elif isinstance(self.cluster, RealCluster):
            self._end_wait()
        elif request.run and request.starts == self._starts and not self.cluster.run.over:
            self._run(self.cluster, request.run)
        is_real, lesson = isinstance(self.cluster, RealCluster), self._lesson
        earlier = self._film.latest if request.is_first and not is_real else None
        return (earlier or self._film.take(self.cluster)) | {
            "blocks": [each for each in self._blocks if each.number >= request.seen],
            "oldest": self._blocks[0].number,
            "starts": self._starts,
            "real": is_real,
            "forms": self._forms,
            "over": self.cluster.run.over,
            "last": self.history[self._undo_points[-1]] if self.history else "",
            "lessons": list(self._lessons),
            "chosen": lesson.name,
            "lesson": lesson.panel(),
            "next": "Next" if not lesson.is_at_end else "Next lesson" if lesson.sequel in self._lessons else "",
        }

    def _go_on(self) -> None:
        """Run the lesson's next command, or show its next part, or start the lesson after it."""
        lesson = self._lesson
        if lesson.is_at_command:
            self._execute_for_page(lesson.offered)
        elif not lesson.is_at_end:
            lesson.turn()
        elif lesson.sequel in self._lessons:
            self.start_lesson(lesson.sequel)

    def _execute_for_page(self, line: str) -> None:
        if (name := name_of(line)) in _TERMINAL_ONLY:
            self._end_wait()
            self._add(line, [f"`{name}` works only at the prompt in the terminal."], is_refused=True)
            return
        with suppress(CommandError):
            self.execute(line)

    def _run(self, cluster: SteppedCluster, seconds: float) -> None:
        """Let time pass, as part of one `wait`. Stop when a message leaves, because the page then slows down.

        The times are computed as the `wait` computes its end, so the history gives exactly the same run.
        """
        if self._waiting is None or self._waiting[1] >= SECONDS_MAX * _TICKS_PER_S:
            self._end_wait()
            self._waiting = cluster.now, 0
            if not self._lesson.has_strayed:  # else the `wait` is taken back with the user's command before it
                self._undo_points.append(len(self.history))
            self.history.append("wait 0")
            self._add("", [])
        self._start_film()
        (began, ticks), sent = self._waiting, cluster.traffic.count
        goal = min(ticks + math.ceil(seconds * _TICKS_PER_S), SECONDS_MAX * _TICKS_PER_S)
        while ticks < goal and cluster.traffic.count == sent and not cluster.run.over:
            ticks = min(goal, max(ticks + 1, math.ceil((cluster.next_time - began) * _TICKS_PER_S)))
            cluster.run_to(began + ticks / _TICKS_PER_S)
        self._waiting = began, ticks
        self.history[-1] = self._blocks[-1].command = f"wait {ticks / _TICKS_PER_S:g}"
        self._blocks[-1].lines = list(map(as_text, cluster.transcript.lines()))

    def _end_wait(self) -> None:
        """End the page's `wait`, whose events have been shown, or show the events of real processes."""
        lines = self.cluster.transcript.take()
        if lines and self._waiting is None:
            self._add("", lines)
        self._waiting = None

    def _start_film(self) -> None:
        self._film.clear()
        if isinstance(cluster := self.cluster, SteppedCluster):
            cluster.on_instant = lambda: self._film.capture(cluster)

    def _add(self, command: str, lines: Iterable[str], *, is_refused: bool = False) -> None:
        command, *lines = (as_text(unicode(each)) for each in (command, *lines))
        self._blocks.append(_Block(self._blocks[-1].number + 1, command, lines, is_refused))
