"""The node's side of its worker process. A method that hangs or crashes costs that process, and never the node."""

import signal
import socket
import struct
import subprocess
import time
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from itertools import islice
from typing import Final

import msgspec

from protocol.objects import (
    ABORTED,
    PLAIN_FIELDS,
    RELOADING,
    SMALL_VALUE_MAX,
    Found,
    MethodCall,
    MethodHost,
    MethodResult,
    Peeker,
    Read,
    Reader,
    lacks_worker,
)
from typed_raft.objects.errors import ObjectError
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
from typed_raft.objects.worker.process import LOAD_S
from util.installation import child_environment, python_command
from util.latin1 import from_text, to_text
from util.log_message import LogMessage
from util.string_copies import copied_members
from util.threads import NO_THREAD, try_start

_POLL_US: Final = 10_000
"""Maximum length of one wait for the worker: the watchdog regards an actor that sleeps for long as stuck."""

_STEP_MAX_S: Final = 0.5
"""Maximum seconds that one wait counts towards a time limit. In a longer one, the node itself was paused."""

_RELOAD_PAUSE_S: Final = 5.0
"""Seconds between attempts to import modules that have stopped working since the node started."""

_RELOAD_WAIT_S: Final = 1.0
"""Seconds after the start of a replacement worker during which a call, and so the whole store, waits for its import."""

_RUN_CALLS_MAX: Final = 64
"""Maximum number of calls that are sent to the worker together."""

_DISCARD_S: Final = 1.0
"""Maximum seconds to wait for a call whose result is not needed. Replacing the worker may take as long."""

_LINE_BYTES_MAX: Final = 4000

_SLOW_IMPORT: Final = f"the import took over {LOAD_S} s"
_SLOW_ROLLBACKS: Final = (
    ". Nested commands had raised, which takes quadratic time if the method holds many stored values, "
    "as in a list or a plain field: keep rows in a Map and hold only their keys, check each row before the call, or "
    "send smaller batches"
)


class _ReloadingError(Exception):
    """The replacement of a worker is still importing the classes."""


class _Process:
    """A worker, and the time that the node has spent on its current task."""

    def __init__(self, option: str, limit_s: float, sources: bytes, say: Callable[[str], None]) -> None:
        self._stream, theirs = socket.socketpair()
        with theirs:
            descriptor = theirs.fileno()
            self._process: Final = subprocess.Popen(  # noqa: S603  # the operator's modules
                [*python_command("typed_raft.objects.worker.process"), str(descriptor), str(int(limit_s) + 2), option],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                pass_fds=(descriptor,),
                env={**child_environment(), "PYTHONUNBUFFERED": "1"},
            )
        for timeout in socket.SO_RCVTIMEO, socket.SO_SNDTIMEO:  # unlike `settimeout`, these cost no system call
            self._stream.setsockopt(socket.SOL_SOCKET, timeout, struct.pack("ll", 0, _POLL_US))
        self._receiver: Final = Receiver(self._stream)
        self.is_loaded = False
        self.started_at: Final = time.monotonic()
        self.begin(LOAD_S)
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())  # only the main thread takes signals
        thread = try_start("objects", lambda: self._communicate(sources, say))
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
        if thread is None:
            with self._process:  # closes the pipes
                self.close()
            raise OSError(NO_THREAD)

    def _communicate(self, sources: bytes, say: Callable[[str], None]) -> None:
        """Pass the kept source code to the worker, and then log its output."""
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        with suppress(BrokenPipeError), self._process.stdin as pipe:
            pipe.write(sources)
        with self._process.stdout as output:
            while line := output.readline(_LINE_BYTES_MAX):
                if text := line.decode("utf-8", "replace").rstrip():
                    say(LogMessage("info", "objects.output", text))

    def receive_if_ready(self) -> Message | None:
        """Return a short message that has arrived, without waiting for one."""
        try:
            self._stream.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
        except BlockingIOError:
            return None
        self.begin(_RELOAD_WAIT_S)
        return self.receive()

    def begin(self, limit_s: float) -> None:
        """Start a task: `send` and `receive` raise TimeoutError after `limit_s`."""
        self._limit_s, self.elapsed_s, self._checked_at = limit_s, 0.0, time.monotonic()

    def _check_time(self) -> None:
        before, self._checked_at = self._checked_at, time.monotonic()
        self.elapsed_s += min(self._checked_at - before, _STEP_MAX_S)
        if self.elapsed_s > self._limit_s:
            raise TimeoutError

    def send(self, message: Message) -> None:
        left = memoryview(frame_of(message))
        while left:
            try:
                left = left[self._stream.send(left) :]
            except BlockingIOError:
                self._check_time()

    def receive(self) -> Message:
        while True:
            try:
                message = self._receiver.receive_some()
            except BlockingIOError:
                message = None
            self._check_time()
            if message is not None:
                return message

    def close(self) -> str:
        """End the process, and describe how it had ended by itself."""
        self._process.kill()
        self._stream.close()
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(1)
        code = self._process.returncode or 0
        return f"exit code {code}" if code >= 0 else signal.strsignal(-code) or f"signal {-code}"


class _ReadAhead:
    """The entries that a method has read before: plain fields, and a Map's entries whose keys were arguments.

    Sending them with the next call saves a round trip for each.
    """

    def __init__(self) -> None:
        self._fields: Final[dict[str, None]] = {}
        self._parameters: Final[defaultdict[str, dict[object, None]]] = defaultdict(dict)

    def learn(self, call: MethodCall, read: Read) -> None:
        if read.field == PLAIN_FIELDS:
            self._fields.update(dict.fromkeys(read.names))
        elif parameters := [parameter for parameter, name in _keys_in(call).items() if name in read.names]:
            self._parameters[read.field].update(dict.fromkeys(parameters))

    def predict(self, call: MethodCall, names: defaultdict[str, dict[str, None]]) -> None:
        """Add the entries that a call will probably read to `names`, by field."""
        if self._fields:
            names[PLAIN_FIELDS].update(self._fields)
        keys = _keys_in(call) if self._parameters else {}
        for field, parameters in self._parameters.items():
            for each in parameters:
                if each in keys:
                    names[field][keys[each]] = None


def _encodable(found: Found) -> Found:
    """Return the result of a read without the stored strings themselves, which the channel's encoder would enlarge."""
    return Found(found.count, copied_members(found.entries), found.cursor, found.version)


def _without_large(found: Found) -> Found:
    for name in [name for name, value in found.entries.items() if value and len(value) > SMALL_VALUE_MAX]:
        del found.entries[name]
    return found


def _keys_in(call: MethodCall) -> dict[object, str]:
    """Return the hash fields that a call's string and integer arguments would be as keys, by parameter."""
    try:
        given = msgspec.json.decode(to_text(call.arguments)) if len(call.arguments) <= SMALL_VALUE_MAX else ()
    except msgspec.DecodeError, RecursionError:
        return {}
    pairs = given.items() if isinstance(given, dict) else enumerate(given if isinstance(given, list) else ())
    return {parameter: from_text(str(value)) for parameter, value in pairs if isinstance(value, str | int)}


class WorkerHost(MethodHost):
    """The `MethodHost` of a node with `--objects`. Raises ObjectError if the classes cannot be loaded."""

    def __init__(self, option: str, time_limit_ms: int, say: Callable[[str], None]) -> None:
        self.node = ""
        """The node's ID, which is known only after its bootstrap."""
        self.classes: dict[str, str] = {}
        """The digest of each class's code, by class name."""
        self._option: Final = option
        self._limit_s: Final = time_limit_ms / 1000
        self._say: Final = say
        self._worker: _Process | None = None
        self._failure = 0.0, ""
        """The time until which no worker is started, and the reason."""
        self._ahead: Final[defaultdict[tuple[str, str], _ReadAhead]] = defaultdict(_ReadAhead)
        self._started: Final[deque[MethodCall]] = deque()
        """The calls that the worker has got, and whose results the store has not asked for."""
        self._finished = 0
        self._run_max = _RUN_CALLS_MAX
        """The number of results of the latest `Run`, and the limit for the next. It is low while methods are slow."""
        self._restarted: MethodCall | None = None
        """The latest call that had to start again."""
        self._sources = b""
        """The code that the first worker has imported (`Sources.dump`)."""
        self._loaded_worker()

    def _start_worker(self) -> _Process:
        self._worker = _Process(self._option, self._limit_s, self._sources, self._say)
        return self._worker

    def _loaded_worker(self) -> _Process:
        """Return a worker that has loaded the classes. Raises ObjectError or _ReloadingError."""
        if self._worker is not None and self._worker.is_loaded:
            return self._worker
        if time.monotonic() < self._failure[0]:
            raise ObjectError(self._failure[1])
        try:
            worker = self._worker or self._start_worker()
            loaded = self._wait_for_replacement(worker) if self._sources else worker.receive()
        except TimeoutError:
            loaded = Loaded({}, _SLOW_IMPORT)
        except (OSError, msgspec.DecodeError) as error:
            if (ending := self._close()) == signal.strsignal(signal.SIGALRM):
                loaded = Loaded({}, _SLOW_IMPORT)
            else:
                loaded = Loaded({}, f"the import crashed ({ending})" if ending else str(error))
        assert isinstance(loaded, Loaded)
        if loaded.error:
            self._close()
            self._failure = time.monotonic() + _RELOAD_PAUSE_S, f"Cannot load --objects {self._option}: {loaded.error}."
            raise ObjectError(self._failure[1])
        assert self._worker is not None
        self._worker.is_loaded = True
        if not self._sources:
            self.classes, self._sources = loaded.classes, loaded.sources
        return self._worker

    @staticmethod
    def _wait_for_replacement(worker: _Process) -> Message:
        """Return the worker's first message. The node checks `LOAD_S` too, because a module can cancel the alarm."""
        while (loaded := worker.receive_if_ready()) is None:
            if time.monotonic() > worker.started_at + LOAD_S:
                raise TimeoutError
            if time.monotonic() > worker.started_at + _RELOAD_WAIT_S:
                raise _ReloadingError
            time.sleep(_POLL_US / 1e6)
        return loaded

    def _close(self) -> str:
        worker, self._worker = self._worker, None
        self._started.clear()
        return "" if worker is None else worker.close()

    def call(self, call: MethodCall, read: Reader, used_us: int, /) -> MethodResult:
        """Run a method in the worker. After a crash or at the time limit, replace the worker and report an error."""
        began, left_s = time.monotonic(), self._limit_s - used_us / 1e6
        limit = f"exceeded the time limit of {self._limit_s:g} s per request (see --script-time-limit)"
        try:
            if left_s > 0:
                return self._run(call, read, left_s)
            problem = limit
        except _ReloadingError:
            reply = f"{RELOADING} node {self.node} is importing its classes again; nothing was changed: retry the call"
            return MethodResult(reply=reply, is_error=True, elapsed_us=int((time.monotonic() - began) * 1e6))
        except ObjectError as error:
            problem = f"cannot run. {str(error).rstrip('.')}"
        except (OSError, msgspec.DecodeError) as error:
            ending = self._close()
            is_late = isinstance(error, TimeoutError) or ending == signal.strsignal(signal.SIGALRM)
            limit += _SLOW_ROLLBACKS if self._restarted is call else ""
            problem = limit if is_late else f"crashed its process ({ending})"
            with suppress(OSError):  # the next call tries again
                self._start_worker()
        except BaseException:  # a failed read leaves the worker in the middle of a call
            self._close()
            raise
        method = to_text(f"{call.class_name}.{call.method}")
        text = f"{method} on node {self.node} changed nothing: it {problem}"
        reply = from_text(f"{ABORTED} {text}")
        if not (call.attempt and lacks_worker(reply)):  # a waiting timer is tried often, and has its own log event
            self._say(LogMessage("warning", "objects.aborted", f"{text}.", method=method))
        return MethodResult(reply=reply, is_error=True, elapsed_us=int((time.monotonic() - began) * 1e6))

    def start(self, calls: Iterable[MethodCall], peek: Peeker, /) -> Sequence[MethodCall]:
        """Send several calls to a worker that is ready. It runs them while the store applies their results."""
        self._discard_started()
        if self._worker is not None and self._worker.is_loaded and len(run := [*islice(calls, self._run_max)]) > 1:
            try:
                self._send(Run(self.node, run, self._read_ahead(run, peek)), self._limit_s)
            except OSError:  # the worker was killed while it was idle
                self._close()
        return self._started

    def _read_ahead(self, calls: Iterable[MethodCall], peek: Peeker) -> dict[str, dict[str, Found]]:
        names = defaultdict[str, defaultdict[str, dict[str, None]]](lambda: defaultdict(dict))
        for call in calls:
            if (learned := self._ahead.get((call.class_name, call.method))) is not None:
                learned.predict(call, names[call.key])
        ahead: dict[str, dict[str, Found]] = {key: {} for key in names}
        for key, fields in names.items():
            for field, wanted in fields.items():
                if (found := peek(key, Read(field, tuple(wanted)))) is not None:
                    ahead[key][field] = _encodable(_without_large(found))
        return ahead

    def _discard_started(self) -> None:
        """Wait for the started calls that the store has not executed, or end the worker. Their further reads fail."""
        try:
            while self._started:
                self._finish(lambda _: Found(None, {}), min(self._limit_s, _DISCARD_S))
        except OSError, msgspec.DecodeError:
            self._close()

    def _run(self, call: MethodCall, read: Reader, left_s: float) -> MethodResult:
        if self._started and self._started[0] is call:
            return self._finish(read, left_s)
        self._discard_started()
        run = Run(self.node, [call], self._read_ahead([call], lambda _, wanted: read(wanted)))
        try:
            self._send(run, left_s)
        except BrokenPipeError:  # the worker was killed while it was idle, so it has not begun this call
            self._close()
            self._send(run, left_s)
        return self._finish(read, None)

    def _send(self, run: Run, left_s: float) -> None:
        worker = self._loaded_worker()
        worker.begin(left_s)
        worker.send(run)
        self._started.extend(run.calls)
        self._finished = 0

    def _finish(self, read: Reader, left_s: float | None) -> MethodResult:
        """Serve the reads of the first started call, and return its result. With `left_s`, its time starts now."""
        call, worker = self._started.popleft(), self._worker
        assert worker is not None
        if left_s is not None:
            worker.begin(left_s)
        while isinstance(message := worker.receive(), Reading | Restarted | Warned):
            if isinstance(message, Restarted):
                self._restarted = call
            elif isinstance(message, Warned):
                self._say(LogMessage("warning", "objects.read_changed", message.text))
            else:
                self._ahead[call.class_name, call.method].learn(call, message.read)
                worker.send(Entries(_encodable(read(message.read))))
        assert isinstance(message, Finished)
        self._finished += 1
        if message.is_last:
            self._run_max = min(max(2 * self._finished, 0 if self._started else self._run_max), _RUN_CALLS_MAX)
            self._started.clear()
        result = message.result  # the worker's own time also covers what it did before the store came to wait for it
        result.elapsed_us = int(max(worker.elapsed_s * 1e6, min(result.elapsed_us, _STEP_MAX_S * 1e6)))
        return result
