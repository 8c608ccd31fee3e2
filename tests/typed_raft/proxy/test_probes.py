"""The proxy's HTTP server for probes and metrics."""

import asyncio
import socket

from protocol.http.http_server import MetricsServer
from tests.server.stage import listening
from tests.thread_limit import no_new_threads
from tests.typed_raft.proxy.real_proxy import HANG_S, get
from typed_raft.proxy.acceptors import accepting_probes


def test_probes_close_their_socket_at_the_limit_of_threads() -> None:
    copies, limit = [], no_new_threads()

    def serve(copy) -> MetricsServer:
        copies.append(copy)
        server = MetricsServer(copy, {})
        server.start()
        return server

    async def main(listener) -> bool:
        async with accepting_probes(serve, listener):
            limit.start()
        return copies[0].fileno() < 0

    with listening() as listener:
        try:
            assert asyncio.run(main(listener))
        finally:
            limit.stop()


def test_stopped_server_leaves_the_next_probe_to_the_proxy_that_shares_its_socket() -> None:
    with listening() as listener:
        server = MetricsServer(listener.dup(), {})
        server.start()
        assert get(listener.getsockname()[1], "/livez")[0] == 404
        server.stop()
        with socket.create_connection(listener.getsockname()) as probe:
            server.close()
            listener.settimeout(HANG_S)
            accepted, address = listener.accept()
            accepted.close()
            assert address == probe.getsockname()
