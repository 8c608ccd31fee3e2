"""An application that counts in keys of its own, so that each of its replies is known in advance.

A request that executes twice, or not at all, shows at once, without a search for a linearization. The application also
depends on the state of its connection: the user, the database, the protocol, the name and the reply mode.
"""

from collections.abc import Iterator, Sequence
from itertools import count
from typing import Final, TypeAlias

import hiredis

from simulator.virtual.redis.client import GIVES_UP_S, encoded
from simulator.virtual.redis.resumable.application_socket import POISON, ApplicationSocket
from simulator.virtual.redis.resumable.pool import ResumablePool
from simulator.virtual.redis.workloads.random_commands import Command
from simulator.virtual.redis.workloads.random_ordered import CHANNEL

EXACTLY_ONCE: Final = "each request of a resumable connection executes once, and gets its own reply"
READS_ARE_FREE: Final = "a connection that only reads opens no session (client_failover/README.md)"
PRIVATE: Final = "only the user of a session can read its replies (client_failover/README.md)"

_USER: Final = "counter"
_DATABASE: Final = 1
_LONGEST_PAUSE_S: Final = 0.3
_CLOSES: Final = 0.04
_POISONS: Final = 0.02
_INTRUDES: Final = 0.05
"""Probabilities, after each step, that the application closes its connection, that it sends a request that crashes
nodes, and that another user asks for its last reply.
"""
_ELEMENT_SIZES: Final = (10, 10, 5000, 70_000)
"""Lengths of list elements. The replies with the longer ones exceed what an entry logs for its gateways."""
_WAITS: Final = 0.3
"""Probability that the step after an increment waits for an element that another connection pushes."""
_OK: Final = b"OK"
_MUTED: Final = object()

_Pipeline: TypeAlias = Sequence[tuple[Command, object]]
"""Commands with their expected replies; `...` stands for any reply that is not an error."""


class Counter:
    """Runs random steps until the scenario's lifetime ends. After an error, it takes a new connection and a new key."""

    def __init__(self, name: str, pool: ResumablePool) -> None:
        self._name: Final = name
        self._pool: Final = pool
        self._numbers: Final = count(1)
        self._has_user = False
        options = pool.world.run.config.redis
        self._sizes: Final = (10,) if options is None or options.work_ms else _ELEMENT_SIZES
        self._key = ""
        self._counts: Final[dict[str, tuple[int, int]]] = {}
        """By key, the numbers of increments that were acknowledged, and that were sent."""
        self._expected: list[tuple[Command, object]] = []
        self._last_reply: object = None
        self._socket: ApplicationSocket
        self._reader = hiredis.Reader()
        self._pipelines: Iterator[_Pipeline] = iter(())
        self.is_running = True
        pool.clients.later(pool.world.run.config.start_wait, self._connect)

    def wrong(self) -> str | None:
        """Describe a key whose committed value differs from the number of its increments; None if there is none."""
        for key, (acknowledged, sent) in self._counts.items():
            value = int(self._pool.world.monitor.model.get(f"k/{_DATABASE}.0/{key}", "0").rpartition(":")[2])
            if not acknowledged <= value <= sent:
                return f"{key} is {value} after {sent} increments, of which {acknowledged} were acknowledged"
        return None

    # --- the connection ----------------------------------------------------------------------------------------

    def _connect(self) -> None:
        self.is_running = self._pool.clients.now < self._pool.until
        if self.is_running:
            self._key = f"{self._name}.{next(self._numbers)}"
            self._socket, self._reader = self._pool.open(self._key, self._on_data), hiredis.Reader()
            self._pipelines = self._steps() if self._has_user else self._create_user()
            self._send_next()

    def _reconnect(self) -> None:
        self._socket.reset()
        self._pool.clients.later(_LONGEST_PAUSE_S * self._pool.rng.random(), self._connect)

    def _send_next(self) -> None:
        if (pipeline := next(self._pipelines, None)) is None:
            self._reconnect()
            return
        self._expected = [each for each in pipeline if each[1] is not _MUTED]
        self._socket.send(b"".join(encoded(command) for command, _ in pipeline))

    def _on_data(self, piece: bytes | None) -> None:
        if piece is None:
            self._reconnect()
            return
        self._reader.feed(piece)
        while (reply := self._reader.gets()) is not False:
            is_error = isinstance(reply, hiredis.ReplyError)
            if is_error and str(reply).startswith(("UNKNOWN", "UNAVAILABLE")):  # the socket has checked its cause
                self._reconnect()
                return
            self._last_reply = reply
            command, expected = self._expected.pop(0) if self._expected else (("nothing",), _MUTED)
            if is_error or expected not in (..., reply):
                sentence = f"{self._key} sent {' '.join(command)!r:.60} and got {reply!r:.80}, not {expected!r:.40}"
                self._pool.report(EXACTLY_ONCE, sentence)
        if not self._expected:
            socket = self._socket
            pause_s = _LONGEST_PAUSE_S * self._pool.rng.random() ** 2
            self._pool.clients.later(pause_s, lambda: None if socket.is_reset else self._send_next())

    # --- the workload ------------------------------------------------------------------------------------------

    def _create_user(self) -> Iterator[_Pipeline]:
        yield [(("ACL", "SETUSER", _USER, "on", ">secret", "~*", "&*", "+@all"), _OK)]
        self._has_user = True

    def _steps(self) -> Iterator[_Pipeline]:
        pool, key, protocol = self._pool, self._key, self._pool.rng.choice((2, 3))
        self._counts[key] = 0, 0
        yield [
            (("AUTH", _USER, "secret"), _OK),
            (("HELLO", str(protocol)), ...),
            (("SELECT", str(_DATABASE)), _OK),
            (("CLIENT", "SETNAME", key), _OK),
            (("GET", key), None),
        ]
        if self._socket.has_opened_session:
            pool.report(READS_ARE_FREE, f"{key} has opened a session for its login and a GET")
        for value in count(1):
            self._counts[key] = value - 1, value
            yield from self._increment(key, value)
            self._counts[key] = value, value
            if pool.rng.random() < _INTRUDES:
                self._intrude()
            if pool.clients.now >= pool.until:
                yield [(("PUBLISH", CHANNEL, f"{key}.last"), ...)]  # it must reach the subscribers despite any fault
                return
            if pool.rng.random() < _CLOSES:
                return
            if pool.rng.random() < _WAITS:
                yield from self._wait_for_element(f"{key}.{value} queue")
            else:
                yield from self._other_step(key, protocol, f"{key}.{value}")
            if pool.rng.random() < _POISONS and self._socket.ticket is not None:
                yield [(("INCR", POISON), ...)]

    def _increment(self, key: str, value: int) -> Sequence[_Pipeline]:
        """Return one of the ways to increment the key to `value`."""
        get, incr = ("GET", key), ("INCR", key)
        before, after = b"%d" % (value - 1) if value > 1 else None, b"%d" % value
        transaction = [(("MULTI",), _OK), (incr, b"QUEUED"), (("EXEC",), [value])]
        ways: list[Sequence[_Pipeline]] = [
            [[(incr, value)]],
            [[(get, before), (incr, value), (get, after)]],
            [[(incr, value), (("SETNX", key, "0"), 0)]],
            [[(("EVAL", "return redis.call('incr', KEYS[1])", "1", key), value)]],
            [transaction],
            [[each] for each in transaction],
            [[(("CLIENT", "REPLY", "SKIP"), _MUTED), (incr, _MUTED), (get, after)]],
        ]
        return self._pool.rng.choice(ways)

    def _other_step(self, key: str, protocol: int, unique: str) -> Sequence[_Pipeline]:
        rng, queue = self._pool.rng, f"{key} queue"
        element = unique.ljust(rng.choice(self._sizes), "x")
        state: _Pipeline = [
            (("ACL", "WHOAMI"), _USER.encode()),
            (("CLIENT", "GETNAME"), key.encode()),
            (("HGETALL", queue), {} if protocol == 3 else []),
        ]
        steps: tuple[Sequence[_Pipeline], ...] = (
            [state],
            [[(("PUBLISH", CHANNEL, unique), ...)]],
            [[(("RPUSH", queue, element), 1), (("BRPOP", queue, "1"), [queue.encode(), element.encode()])]],
            [[(("BRPOP", queue, "1.5"), None)]],
        )
        return rng.choices(steps, (4, 10, 4, 1))[0]

    def _wait_for_element(self, queue: str) -> Iterator[_Pipeline]:
        """Block until the element arrives. If a copy of the request at an earlier node takes it, it never does."""
        pool, received = self._pool, bytearray()

        def on_data(piece: bytes | None) -> None:
            received.extend(piece or b"")
            if piece is None or received.count(b"\r\n") == 2:
                producer.reset()

        producer = pool.open(f"producer of {queue}", on_data)
        push = encoded(("SELECT", str(_DATABASE))) + encoded(("RPUSH", queue, "job"))
        pool.clients.later(_LONGEST_PAUSE_S * pool.rng.random(), lambda: producer.send(push))
        while not producer.is_reset:
            yield [(("BRPOP", queue, "1"), ...)]
            if self._last_reply is not None:
                return
        if received == b"+OK\r\n:1\r\n":
            yield [(("BRPOP", queue, "1"), [queue.encode(), b"job"])]

    def _intrude(self) -> None:
        """Ask for the reply to the last request as the default user, on a plain connection."""
        ticket, clients = self._socket.ticket, self._pool.clients

        def on_data(piece: bytes | None) -> None:
            if piece is not None and not piece.startswith(b"-"):
                self._pool.report(PRIVATE, f"the default user gets {piece!r:.40} from a session of {_USER}")

        if ticket is not None and (connection := clients.connect(on_data, 0.0, None)) is not None:
            connection.send(encoded(("SESSION", "RESULT", ticket[0], str(ticket[1]))))
            clients.later(GIVES_UP_S, connection.reset)
