"""Imitations of other operating systems: their socket behaviour, and a Python without the modules of POSIX."""

import errno
import os
import socket
import subprocess
import sys
from typing import Final

import pytest

from actors.runtime.udp import bound_socket
from tests.layout import ROOT

_FIRST_SEND_BUFFER: Final = 9216


def refuse_large_buffers(patch: pytest.MonkeyPatch, most: int) -> None:
    """As FreeBSD does with more than `kern.ipc.maxsockbuf`."""
    real = socket.socket.setsockopt

    def setsockopt(self: socket.socket, level: int, option: int, value: int) -> None:
        if value > most:
            raise OSError(errno.ENOBUFS, "No buffer space available")
        real(self, level, option, value)

    patch.setattr(socket.socket, "setsockopt", setsockopt)


def give_small_buffers(patch: pytest.MonkeyPatch, most: int) -> None:
    """Cap the buffers silently, as Linux does with a small `net.core.rmem_max`."""
    real = socket.socket.setsockopt

    def setsockopt(self: socket.socket, level: int, option: int, value: int) -> None:
        real(self, level, option, min(value, most))

    patch.setattr(socket.socket, "setsockopt", setsockopt)


def send_no_more_than_the_buffer(patch: pytest.MonkeyPatch) -> None:
    """As macOS does; its buffers have 9,216 bytes unless a program asks for more."""
    asked: dict[int, int] = {}
    set_option, get_option, send_to = socket.socket.setsockopt, socket.socket.getsockopt, socket.socket.sendto

    def setsockopt(self: socket.socket, level: int, option: int, value: int) -> None:
        if option == socket.SO_SNDBUF:
            asked[self.fileno()] = value
        set_option(self, level, option, value)

    def getsockopt(self: socket.socket, level: int, option: int) -> int:
        if option == socket.SO_SNDBUF:
            return asked.get(self.fileno(), _FIRST_SEND_BUFFER)
        return get_option(self, level, option)

    def sendto(self: socket.socket, data: bytes, address: tuple[str, int]) -> int:
        if len(data) > asked.get(self.fileno(), _FIRST_SEND_BUFFER):
            raise OSError(errno.EMSGSIZE, "Message too long")
        return send_to(self, data, address)

    patch.setattr(socket.socket, "setsockopt", setsockopt)
    patch.setattr(socket.socket, "getsockopt", getsockopt)
    patch.setattr(socket.socket, "sendto", sendto)


def know_no_names(patch: pytest.MonkeyPatch) -> None:
    """As where `/etc/hosts` lacks `localhost`."""
    real = socket.socket.bind

    def gethostbyname(name: str) -> str:
        raise socket.gaierror(socket.EAI_NONAME, f"{name}: name or service not known")

    def bind(self: socket.socket, address: tuple[str, int]) -> None:
        if not address[0].replace(".", "").isdigit():
            gethostbyname(address[0])
        real(self, address)

    patch.setattr(socket.socket, "bind", bind)
    patch.setattr(socket, "gethostbyname", gethostbyname)


def deliver_datagram(payload: bytes, receiver: socket.socket) -> None:
    """Send a datagram, and wait until it has arrived. On macOS, loopback delivers in order, but asynchronously."""
    with bound_socket() as sender:
        sender.settimeout(60)
        sender.sendto(payload, receiver.getsockname())
        sender.sendto(b".", sender.getsockname())
        sender.recv(1)


def require_linux(what: str) -> None:
    """Skip the running test on other systems, which lack `what`."""
    if sys.platform != "linux":
        pytest.skip(f"needs Linux: {what}")


def run_in_imitation(folder: str, module: str, *arguments: object) -> subprocess.CompletedProcess[str]:
    """Run a module with the start-up code in `tests/like_macos` or `tests/without_posix`."""
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join([str(ROOT / "tests" / folder), str(ROOT)])}
    command = [sys.executable, "-m", module, *map(str, arguments)]
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False, timeout=600)


def without_posix(*arguments: object) -> subprocess.CompletedProcess[str]:
    return run_in_imitation("without_posix", "typed_raft", *arguments)
