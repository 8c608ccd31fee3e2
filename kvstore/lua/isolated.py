"""A script engine in a child process, so that a crash of the Lua interpreter does not stop the node.

The processes exchange lines of JSON over a socket. The child has no data: it sends each `redis.call` to its parent.
"""

import signal
import socket
import subprocess
import sys
import time
from collections.abc import Iterable
from typing import Final, TypeAlias

import msgspec

from kvstore.lua.engine import CommandCallback, Engine, ScriptResult
from kvstore.resp.replies import Protocol
from util.installation import child_environment, module_name, python_command

STARTUP_S: Final = 10.0
"""Maximum time for starting the child and compiling a script, in seconds."""

_POLL_S: Final = 0.01
"""Maximum seconds of one wait for the child process: the watchdog regards an actor that sleeps for long as stuck."""

_RECEIVE_BYTES: Final = 1 << 18


class InterpreterLostError(Exception):
    """The child process has crashed, or could not be started."""


class _Compile(msgspec.Struct, tag=True):
    digest: str
    text: str


class _Run(msgspec.Struct, tag=True):
    digest: str
    keys: tuple[str, ...]
    arguments: tuple[str, ...]
    protocol: Protocol
    seed: int
    full_memory: bool
    seconds_max: float
    function: str | None


class _Command(msgspec.Struct, tag=True):
    protocol: Protocol
    arguments: tuple[str, ...]


class _Text(msgspec.Struct, tag=True):
    """A message between the processes: the reply to a `redis.call`, or the compiler's error (None on success)."""

    text: str | None


class _Finished(msgspec.Struct, tag=True):
    result: ScriptResult


_Message: TypeAlias = _Compile | _Run | _Command | _Text | _Finished
_decoder: Final[msgspec.json.Decoder[_Message]] = msgspec.json.Decoder(_Message)


class _Channel:
    """One end of the socket. The two ends alternate, so at most one message is in transit."""

    def __init__(self, stream: socket.socket) -> None:
        self.stream: Final = stream

    def send(self, message: _Message) -> None:
        self.stream.settimeout(STARTUP_S)
        self.stream.sendall(msgspec.json.encode(message) + b"\n")

    def receive(self, deadline: float | None = None) -> _Message:
        """Return the next message. Raise `TimeoutError` after the monotonic time `deadline`."""
        self.stream.settimeout(None if deadline is None else _POLL_S)
        line = bytearray()
        while not line.endswith(b"\n"):
            if deadline is not None and time.monotonic() > deadline:
                raise TimeoutError
            try:
                data = self.stream.recv(_RECEIVE_BYTES)
            except TimeoutError:
                continue
            if not data:
                raise ConnectionResetError
            line += data
        return _decoder.decode(line)


class IsolatedEngine:
    """An `Engine` in a child process, which is started on first use and again after a crash."""

    def __init__(self, version: str) -> None:
        self._version: Final = version
        self._child: tuple[subprocess.Popen[bytes], _Channel] | None = None

    def compile(self, digest: str, text: str) -> str | None:
        """Compile a script, as `Engine.compile` does. Raise `InterpreterLostError` if the child fails."""
        try:
            channel = self._channel()
            channel.send(_Compile(digest, text))
            message = channel.receive(time.monotonic() + STARTUP_S)
        except (OSError, msgspec.DecodeError) as error:
            self.close()
            raise InterpreterLostError from error
        assert isinstance(message, _Text)
        return message.text

    def run(
        self,
        digest: str,
        keys: Iterable[str],
        arguments: Iterable[str],
        *,
        execute_command: CommandCallback,
        protocol: Protocol,
        seed: int,
        full_memory: bool,
        seconds_max: float | None,
        function: str | None = None,
    ) -> ScriptResult:
        """Run the script that was just compiled, as `Engine.run` does; `seconds_max` is elapsed time here.

        Raise `InterpreterLostError` if the child fails.
        """
        assert seconds_max is not None, "simulations start no processes"
        deadline = time.monotonic() + seconds_max
        message: _Message | None = None
        try:
            channel = self._channel()
            job = _Run(digest, tuple(keys), tuple(arguments), protocol, seed, full_memory, seconds_max, function)
            channel.send(job)
            while isinstance(message := channel.receive(deadline), _Command):
                channel.send(_Text(execute_command(message.protocol, message.arguments)))
        except TimeoutError:
            return ScriptResult(reply=None, stopped="time", steps=0)
        except (OSError, msgspec.DecodeError) as error:
            raise InterpreterLostError from error
        finally:
            if not isinstance(message, _Finished):
                self.close()
        assert isinstance(message, _Finished)
        return message.result

    def _channel(self) -> _Channel:
        if self._child is None:
            ours, theirs = socket.socketpair()
            with ours, theirs:
                process = subprocess.Popen(  # noqa: S603 - this module
                    [*python_command(module_name("kvstore.lua.isolated")), self._version],
                    stdin=theirs.fileno(),
                    stdout=subprocess.DEVNULL,
                    stderr=subprocess.DEVNULL,
                    env=child_environment(),
                    start_new_session=True,  # Ctrl-C is for the node
                )
                self._child = process, _Channel(ours.dup())
        return self._child[1]

    def close(self) -> None:
        """End the child process, if there is one."""
        if self._child is not None:
            (process, channel), self._child = self._child, None
            channel.stream.close()
            process.kill()
            process.wait()


def _serve(channel: _Channel, engine: Engine) -> None:
    """Serve the parent until it closes the socket. An alarm ends a script that hangs after the parent has died."""

    def execute_command(protocol: Protocol, arguments: tuple[str, ...]) -> str:
        channel.send(_Command(protocol, arguments))
        reply = channel.receive()
        assert isinstance(reply, _Text)
        return reply.text or ""

    while True:
        job = channel.receive()
        signal.setitimer(signal.ITIMER_REAL, STARTUP_S + (job.seconds_max if isinstance(job, _Run) else 0))
        if isinstance(job, _Compile):
            channel.send(_Text(engine.compile(job.digest, job.text)))
        elif isinstance(job, _Run):
            channel.send(_Finished(engine.run(**msgspec.structs.asdict(job), execute_command=execute_command)))
        signal.setitimer(signal.ITIMER_REAL, 0)


if __name__ == "__main__":
    _serve(_Channel(socket.socket(fileno=sys.stdin.fileno())), Engine(sys.argv[1]))
