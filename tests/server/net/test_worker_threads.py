"""A request that is served on a thread of its own fails alone."""

import socket

from server.net.worker_threads import WorkerThreads


def test_worker_thread_error_is_logged_and_closes_the_connection(caplog) -> None:
    ours, theirs = socket.socketpair()
    workers = WorkerThreads("backup", lambda _stream, _asked: 1 / 0)
    workers._handle(ours, None)
    with theirs:
        assert theirs.recv(1) == b""
    assert caplog.messages == ["Cannot serve a backup request: unexpected error."]
