"""The worker: the child process of a node that imports the user's classes and runs their methods, one at a time."""

import faulthandler
import gc
import logging
import os
import signal
import socket
import sys
import threading
import time
import traceback
from contextlib import suppress
from pathlib import Path
from typing import Final, Never

from messages.kvstore.sizes import PART_BYTES_MAX
from protocol.objects import ABORTED, Found, MethodResult, Read, Write
from typed_raft.objects.caller.exchanges import Connection
from typed_raft.objects.errors import ObjectError
from typed_raft.objects.replicated import Replicated, execute, refusal
from typed_raft.objects.worker.channel import (
    Entries,
    Finished,
    Loaded,
    Message,
    Reading,
    Receiver,
    Restarted,
    Run,
    Warned,
    frame_of,
)
from typed_raft.objects.worker.loading import digest_of, load_classes
from typed_raft.objects.worker.sources import Sources
from util.latin1 import encodable, to_text
from util.systems import prefer_for_oom_kill

IS_WORKER: Final = "_TYPED_RAFT_WORKER"
"""An environment variable that is set in the worker, where the user's module must not start another node."""

LOAD_S: Final = 40
"""Maximum seconds for importing the classes."""

_RUN_S: Final = 0.01
_RUN_BYTES: Final = 32_000
"""The seconds, and the bytes of results, after which the rest of a `Run` is left out: the batch may end before it."""

_TOO_LARGE: Final = f"{ABORTED} the result and the changes of a call exceed {PART_BYTES_MAX} bytes; nothing was changed"


class _Worker:
    def __init__(self, stream: socket.socket) -> None:
        self._stream: Final = stream
        self._receiver: Final = Receiver(stream)
        self._pid: Final = os.getpid()
        self._lock: Final = threading.Lock()
        """Keeps the messages in order if a method uses threads."""

    def send(self, frame: bytes) -> None:
        """Send a message. Exit if the node has ended, or in a process from `fork`."""
        if os.getpid() == self._pid:
            with self._lock, suppress(OSError):
                self._stream.sendall(frame)
                return
        os._exit(0)

    def exchange(self, frame: bytes) -> Message:
        """Send a message and return the node's next one. Exit as `send` does."""
        if os.getpid() == self._pid:
            with self._lock, suppress(OSError):
                self._stream.sendall(frame)
                while (message := self._receiver.receive_some()) is None:
                    pass
                return message
        os._exit(0)

    def _read(self, read: Read) -> Found:
        reply = self.exchange(frame_of(Reading(read)))
        assert isinstance(reply, Entries)
        return reply.found

    def _report_restart(self) -> None:
        self.send(frame_of(Restarted()))

    def _report_warning(self, record: logging.LogRecord) -> bool:
        """Send a warning to the node. As a logger's filter, it returns False so that no handler prints it too."""
        self.send(frame_of(Warned(record.getMessage())))
        return False

    def serve(self, classes: dict[str, type[Replicated]], limit_s: int, sources: bytes) -> Never:
        logging.getLogger("typed_raft.objects").addFilter(self._report_warning)
        frame = frame_of(Loaded({name: digest_of(cls) for name, cls in classes.items()}, sources=sources))
        while True:
            signal.alarm(0)
            run = self.exchange(frame)
            assert isinstance(run, Run)
            signal.alarm(limit_s)  # ends a method that outlives its node
            frame = self._run(classes, run)

    def _run(self, classes: dict[str, type[Replicated]], run: Run) -> bytes:
        """Run calls, and return the last result. The others are sent at once, so a crash or hang fails only one."""
        ends_at, size, calls = time.monotonic() + _RUN_S, 0, iter(run.calls)
        while True:
            call, began = next(calls), time.monotonic()
            ahead = run.ahead.get(call.key, {})
            name = to_text(call.class_name)
            if name in classes:
                result = execute(
                    classes[name],
                    f"node {run.node}",
                    call,
                    self._read,
                    ahead,
                    lambda n, _: n in classes,
                    on_restart=self._report_restart,
                )
            else:
                known = ", ".join(sorted(classes))
                result = refusal(
                    f"node {run.node} has no class {name}, only {known}: add it to --objects on every node"
                )
            result.elapsed_us = int(((now := time.monotonic()) - began) * 1e6)
            is_last = call is run.calls[-1] or now > ends_at
            if len(frame := frame_of(Finished(result, is_last))) > PART_BYTES_MAX:
                return frame_of(Finished(MethodResult(reply=_TOO_LARGE, is_error=True), is_last=True))
            if is_last:
                return frame
            if (size := size + len(frame)) > _RUN_BYTES:
                return frame_of(Finished(result, is_last=True))
            self.send(frame)
            _apply(result.writes, ahead)


def _apply(writes: tuple[Write, ...], ahead: dict[str, Found]) -> None:
    """Update the entries that were read in advance, for the next calls of the object."""
    for write in writes:
        if (found := ahead.get(write.field)) is not None:
            if write.is_cleared:
                found.entries.update(dict.fromkeys(found.entries))
            found.entries.update(write.entries)


def describe_import_error(error: BaseException) -> str:
    """Describe a failed import, with the innermost line of the user's code."""
    own = (str(Path(__file__).parents[2]), "<")
    frames = [each for each in traceback.extract_tb(error.__traceback__) if not each.filename.startswith(own)]
    places = [f" ({each.filename}, line {each.lineno})" for each in frames if each.name == "<module>"]
    text = str(error) if isinstance(error, ObjectError) else f"{type(error).__name__}: {error}"
    return text.rstrip(".") + "".join(places[-1:])


def load_as_worker(option: str, sources: Sources) -> dict[str, type[Replicated]]:
    """Import the classes into a process that runs nothing else. Raises what the user's modules raise."""
    os.environ[IS_WORKER] = "1"
    sys.path.append(str(Path.cwd()))
    classes = load_classes(option, sources)
    Connection.is_in_worker = True
    return classes


def main(descriptor: str, limit_s: str, option: str) -> None:
    """Load the classes of `option`, and serve the node at the socket `descriptor` until it closes that."""
    os.set_inheritable(int(descriptor), False)
    worker = _Worker(socket.socket(fileno=int(descriptor)))
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:  # a stopping node still finishes its calls
        signal.signal(number, lambda *_: None)
    signal.signal(signal.SIGALRM, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    signal.alarm(LOAD_S)
    faulthandler.enable()
    prefer_for_oom_kill()
    del sys.argv[1:]
    sources = Sources(dumped := sys.stdin.buffer.read())
    sys.meta_path.insert(0, sources)
    try:
        classes = load_as_worker(option, sources)
    except BaseException as error:  # noqa: BLE001  # the user's module may raise anything
        worker.exchange(frame_of(Loaded({}, encodable(describe_import_error(error)))))
    else:
        gc.freeze()  # a rollback may search all other objects for loops
        worker.serve(classes, int(limit_s), b"" if dumped else sources.dump())


if __name__ == "__main__":
    main(*sys.argv[1:])
