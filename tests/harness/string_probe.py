"""`python -m tests.harness.string_probe PORT ARGUMENT ...`: a node that reports the sizes of its stored strings."""

import json
import runpy
import signal
import socket
import sys
import threading
from collections.abc import Iterator
from typing import Any

from kvstore.keyspace.keyspace import Keyspace
from kvstore.store.readings import StoreReadings
from kvstore.store.state import AppliedState


def report_of(port: int) -> tuple[int, list[str]]:
    """Return an idle node's number of non-ASCII strings, and the start of each that has a cached UTF-8 form."""
    with socket.create_connection(("127.0.0.1", port), 60) as stream, stream.makefile() as file:
        count, enlarged = json.load(file)
    return count, enlarged


def _strings(keyspace: Keyspace) -> Iterator[str]:
    for record in keyspace.records():
        yield from record
    table = keyspace.database(0).collections
    for members in filter(None, map(table.of, table.ids())):
        yield from dict(members.items())


def _serve(listener: socket.socket, state: list[AppliedState]) -> None:
    signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    while True:
        with listener.accept()[0] as stream:
            texts = [text for text in _strings(state[0].keyspace) if len(text) > 1 and not text.isascii()]
            enlarged = [text[:40] for text in texts if sys.getsizeof(text) > sys.getsizeof("\xff" * len(text))]
            stream.sendall(json.dumps((len(texts), enlarged)).encode())


def _main() -> None:
    state: list[AppliedState] = []
    publish = StoreReadings.publish

    def note(readings: StoreReadings, applied: AppliedState, *others: Any) -> None:
        state[:] = [applied]
        publish(readings, applied, *others)

    StoreReadings.publish = note  # type: ignore[assignment, method-assign] # the probe
    listener = socket.create_server(("127.0.0.1", int(sys.argv.pop(1))))
    threading.Thread(target=_serve, args=(listener, state), daemon=True).start()
    runpy.run_module("typed_raft", run_name="__main__")


if __name__ == "__main__":
    _main()
