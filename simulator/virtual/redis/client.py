"""One simulated Redis client: it sends commands, waits for replies, and reconnects when its connection breaks."""

from collections import deque
from collections.abc import Callable, Sequence
from itertools import pairwise
from random import Random
from typing import Final, Protocol

import hiredis

from messages.ids import NodeId
from simulator.scenarios.config import Redis
from simulator.virtual.redis.connections import Connection
from simulator.virtual.redis.dialogues import Dialogue, greeting, once
from simulator.virtual.redis.transcript import Transcript
from simulator.virtual.redis.workloads.random_commands import Command
from simulator.virtual.redis.workloads.random_ordered import waits_s
from simulator.virtual.world.node import Node

GIVES_UP_S: Final = 6.0
"""Minimum seconds before a client abandons its connection for lack of a reply; its node may be paused."""
_EXTENSION_MAX_S: Final = 120.0
"""Maximum seconds by which a client's timeouts are extended while nodes are busy, so that every run ends."""
_TRIES_AGAIN_S: Final = 0.1
_SOON_S: Final = 0.02
_SLOWLY_S: Final = 0.3
_IN_PIECES: Final = 0.3
_NEWER_PROTOCOL: Final = 0.2
_AGAIN: Final = 0.5
_REPEATED: Final = frozenset({"GET", "MGET", "EXISTS", "INCR", "INCRBY", "DEL", "ECHO", "HINCRBY", "SPOP", "SMOVE"})
"""Commands that clients may retry. Writes of string values are excluded, because each value is written only once."""


class Socket(Protocol):
    """A client's end of a connection."""

    def send(self, piece: bytes, /) -> None:
        """Send bytes."""

    def reset(self) -> None:
        """Abort the connection."""


class ClientEnvironment(Protocol):
    """The services that a simulated client needs from its run: time, scheduling, connections and reporting."""

    def answered_within_s(self, waits_s: float) -> float:
        """Return the maximum seconds in which a running node must reply to commands that may block for `waits_s`."""

    @property
    def now(self) -> float:
        """Seconds since the run began."""

    @property
    def works_until(self) -> float:
        """The time until which some node is busy with a command, in seconds of the run; 0 if commands take no time."""

    def later(self, seconds: float, task: Callable[[], None]) -> None:
        """Schedule `task` to run after `seconds` of virtual time."""

    def transcript(self, client: str, place: NodeId | None) -> Transcript:
        """Create the transcript that records the requests and replies of a new connection from `client` to `place`."""

    def connect(
        self, on_data: Callable[[bytes | None], None], pause_s: float, wanted: NodeId | None
    ) -> Connection | None:
        """Connect to the node `wanted`, or to a random live node if that is None; return None if none is available."""

    def waits_for_long(self, client: str, node: Node, since: float, waits_for: str) -> None:
        """Report that a client has waited for a reply for longer than allowed."""


class Client:
    """A simulated Redis client with one connection at a time; it runs its queued dialogues one after another."""

    def __init__(
        self,
        name: str,
        clients: ClientEnvironment,
        options: Redis,
        rng: Random,
        wanted: NodeId | None = None,
        *,
        roams: bool = False,
    ) -> None:
        """Create a client; with `wanted` it connects only to that node, or, if it `roams`, to that node first."""
        self._wanted = wanted
        self._roams: Final = roams
        self.name: Final = name
        self._clients: Final = clients
        self._options: Final = options
        self._rng: Final = rng
        self._pause_s: Final = _SLOWLY_S if rng.random() * 100 < options.slow else 0.0
        self._connection: Socket | None = None
        self._node: Node
        self._reader = hiredis.Reader()
        self._transcript = clients.transcript(name, None)
        self._to_do: Final[deque[Dialogue]] = deque()
        self._dialogue: Dialogue | None = None
        self._commands_sent: Sequence[Command] = ()
        self._due = 0
        self._answers: list[object] = []
        self._epoch = 0
        """Incremented on each send and receive, so that a timeout can detect that it is obsolete."""

    @property
    def place(self) -> str | None:
        """The id of the node that the client is connected to; None if it has no connection."""
        return None if self._connection is None else self._node.name

    @property
    def waiting(self) -> int:
        """The number of dialogues that are queued or in progress."""
        return len(self._to_do) + (self._dialogue is not None)

    def ask(self, talk: Dialogue) -> None:
        """Queue a dialogue, to run after those already queued."""
        self._to_do.append(talk)
        self._go_on()

    def _go_on(self) -> None:
        """Start the next dialogue unless one is in progress, connecting first if necessary."""
        if self._dialogue is not None or not self._to_do:
            return
        if self._connection is None:
            if (connected := self._connect()) is None:
                self._clients.later(_TRIES_AGAIN_S, self._go_on)
                return
            self._reader, (self._connection, self._transcript) = hiredis.Reader(), connected
            if self._rng.random() < _NEWER_PROTOCOL:
                self._to_do.appendleft(greeting())
        self._dialogue = self._to_do.popleft()
        self._send_commands(next(self._dialogue))

    def _connect(self) -> tuple[Socket, Transcript] | None:
        """Return a new connection and its transcript; None if no node is available."""
        connection = self._clients.connect(self._on_data, self._pause_s, self._wanted)
        if self._roams:
            self._wanted = None
        if connection is None:
            return None
        self._node = connection.node_connections.node
        return connection, self._clients.transcript(self.name, self._node.name)

    def leave(self) -> None:
        """Drop the queued dialogues and close the connection."""
        self._to_do.clear()
        self._commands_sent = ()
        self._forget_connection()

    # --- sending -----------------------------------------------------------------------------------------------

    def _send_commands(self, commands: Sequence[Command]) -> None:
        """Send the commands as a pipeline; the connection may randomly break during the send or just after it."""
        assert self._connection is not None
        data = b"".join(map(encoded, commands))
        self._commands_sent = commands
        self._due, self._answers = len(commands), []
        breaks = self._rng.random() * 100 < self._options.breaks
        whole = len(data)
        if breaks and self._rng.random() < 0.5:
            whole = self._rng.randrange(len(data))
        self._send(data[:whole])
        end = 0
        for command in commands:
            end += len(encoded(command))
            if end <= whole:
                self._transcript.asked(command, self._clients.now)
        self._wait()
        if breaks:
            connection = self._connection
            self._clients.later(self._rng.random() * _SOON_S, lambda: self._lose(connection))

    def _send(self, data: bytes) -> None:
        """Send the bytes whole, or split at random points into pieces that may arrive separately."""
        assert self._connection is not None
        cuts = [0, len(data)]
        if self._rng.random() < _IN_PIECES:
            cuts = sorted([*cuts, *(self._rng.randrange(len(data) + 1) for _ in range(2))])
        for start, end in pairwise(cuts):
            if end > start:
                self._connection.send(data[start:end])

    # --- receiving ---------------------------------------------------------------------------------------------

    def _on_data(self, piece: bytes | None) -> None:
        if piece is None:
            self._forget_connection()
            return
        self._reader.feed(piece)
        try:
            while (answer := self._reader.gets()) is not False:
                self._transcript.answered(answer, self._clients.now)
                self._answers.append(answer)
        except hiredis.ProtocolError as error:
            self._transcript.malformed(error)
            return
        if self._dialogue is not None and len(self._answers) >= self._due:
            self._answered(self._dialogue)
        else:
            self._wait()

    def _answered(self, talk: Dialogue) -> None:
        """Pass the replies to the dialogue and send its next commands, or start the next dialogue if it is finished."""
        self._epoch += 1
        try:
            self._send_commands(talk.send(self._answers))
        except StopIteration:
            self._dialogue = None
            self._go_on()

    # --- timeouts and broken connections -----------------------------------------------------------------------

    def _wait(self) -> None:
        """Schedule two timeouts: one that reports a late reply, and a later one that abandons the connection."""
        self._epoch += 1
        epoch, since = self._epoch, self._clients.now
        bound_s = self._clients.answered_within_s(sum(map(waits_s, self._commands_sent))) + self._pause_s
        node = self._node

        def is_late() -> None:
            if epoch == self._epoch and self._transcript.is_waiting:
                self._clients.waits_for_long(self.name, node, since, self._transcript.waits_for)

        def gives_up() -> None:
            if epoch == self._epoch and self._dialogue is not None:
                self._forget_connection()

        self._after_work(bound_s, since, is_late)
        self._after_work(max(GIVES_UP_S, 1.5 * bound_s), since, gives_up)

    def _after_work(self, seconds: float, since: float, task: Callable[[], None]) -> None:
        """Schedule the timeout `task` for `seconds` after `since`, the current time.

        While a node is busy with a command, the timeout restarts from the end of that work.
        """
        clients, epoch = self._clients, self._epoch

        def when_due(counted_from: float) -> None:
            busy_until = min(clients.works_until, since + _EXTENSION_MAX_S)
            if busy_until <= counted_from:
                task()
            elif epoch == self._epoch:
                clients.later(busy_until + seconds - clients.now, lambda: when_due(busy_until))

        clients.later(seconds, lambda: when_due(since))

    def _lose(self, connection: Socket) -> None:
        if self._connection is connection:
            self._forget_connection()

    def _forget_connection(self) -> None:
        """Close the connection and go on with a new one; commands in flight have unknown outcomes, and may be
        retried.
        """
        self._epoch += 1
        if self._connection is not None:
            self._connection.reset()
            self._connection = None
        self._transcript.broken()
        if self._dialogue is not None:
            self._dialogue.close()
            self._dialogue = None
            if (
                self._commands_sent
                and all(command[0] in _REPEATED for command in self._commands_sent)
                and self._rng.random() < _AGAIN
            ):
                self._to_do.appendleft(once(self._commands_sent))
        self._go_on()


def encoded(command: Command) -> bytes:
    """Encode a command as a RESP array."""
    return b"*%d\r\n" % len(command) + b"".join(
        b"$%d\r\n%s\r\n" % (len(word), word) for word in map(str.encode, command)
    )
