"""The hello that asks a node for its backup or its log."""

import socket
import ssl
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from protocol.net.address import HostPort
from protocol.net.errors import ClusterError
from protocol.net.hello import (
    BACKUP_RUNNING,
    IS_PROXY,
    NO_ACCESS,
    BackupReady,
    BackupRequest,
    Refusal,
    connect_to,
    exchange_hello,
)
from protocol.net.tls import describe_tls_error
from typed_raft.admin.node_client import Access, AccessError, tls_context
from util.latin1 import encodable, from_text

IDLE_TIMEOUT_S: Final = 30.0


class BusyError(ClusterError):
    """The node is sending another backup."""


@contextmanager
def request_backup(
    address: HostPort, access: Access, *, log: bool = False, is_last: bool = False, timeout_s: float = IDLE_TIMEOUT_S
) -> Iterator[tuple[socket.socket, BackupReady]]:
    """Request a backup or the log, and yield the connection and the node's reply. Raises ClusterError or OSError."""
    user, password = encodable(access.user), from_text(access.current_password() or "")
    try:
        with connect_to(address) as plain:
            plain.settimeout(timeout_s)
            stream = plain
            if access.authority is not None:
                stream = tls_context(access.authority).wrap_socket(plain, server_hostname=address.host)
            with stream:
                request = BackupRequest(user=user, password=password, log=log, is_last=is_last)
                reply = exchange_hello(stream, request)
                if isinstance(reply, BackupReady):
                    yield stream, reply
                    return
    except ssl.SSLError as error:
        raise ClusterError(f"TLS connection to {address} failed: {describe_tls_error(error)}.") from None
    reason = reply.reason if isinstance(reply, Refusal) else "unexpected reply"
    is_final = reason.endswith((NO_ACCESS, IS_PROXY))
    kind = AccessError if is_final else BusyError if BACKUP_RUNNING in reason else ClusterError
    raise kind(f"{address} refused the backup: {reason}.")
