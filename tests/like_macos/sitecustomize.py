"""With this folder on `PYTHONPATH`, Python on Linux has the name, the missing functions and the limits of macOS.

The kernel is still Linux, so epoll stands in for kqueue. Modules that would load a part of macOS are imported first.
"""

import builtins
import ctypes.util  # noqa: F401
import errno
import fcntl
import io
import os
import resource
import select
import selectors  # noqa: F401
import signal
import socket
import sys
import sysconfig
import time
import urllib.request  # noqa: F401

MISSING = {
    os: "sched_getaffinity sched_setaffinity posix_fadvise posix_fallocate fdatasync pidfd_open pipe2 eventfd waitid",
    fcntl: "F_SETPIPE_SZ F_GETPIPE_SZ",
    resource: "prlimit",
    select: "epoll",
    signal: "sigtimedwait sigwaitinfo pidfd_send_signal",
    socket: "SO_PEERCRED TCP_KEEPIDLE TCP_USER_TIMEOUT TCP_QUICKACK TCP_INFO",
    time: "pthread_getcpuclockid CLOCK_BOOTTIME",
}
MISSING_PATHS = ("/proc/", "/sys/", "/dev/shm/", "/dev/full/")
FILES = 256
SOCKET_PATH_BYTES_MAX = 103
DATAGRAM_BYTES = 9216
"""The largest datagram of a socket whose send buffer was not enlarged."""
SOCKET_PAIR_BYTES = 8192

_system_socket = socket.SocketType
_system_pair = socket.socketpair
with socket.socket(type=socket.SOCK_DGRAM) as _fresh:
    _DEFAULT_BUFFER = _fresh.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF)


def _error(number):
    return OSError(number, os.strerror(number))


class _WithoutLinuxPaths:
    """A wrapper of a function that takes a path. Like a built-in function, it does not bind as a method."""

    def __init__(self, function):
        self._function = function

    def __call__(self, *arguments, **keywords):
        if arguments and f"{arguments[0]}/".startswith(MISSING_PATHS):
            raise _error(errno.ENOENT)
        return self._function(*arguments, **keywords)


def _bind(self, address):
    if self.family == socket.AF_UNIX:
        if len(os.fsencode(address)) > SOCKET_PATH_BYTES_MAX:
            raise OSError("AF_UNIX path too long")
        if os.fsencode(address).startswith(b"\0"):
            raise _error(errno.ENOENT)
    elif self.family == socket.AF_INET and address[0].startswith("127.") and address[0] != "127.0.0.1":
        raise _error(errno.EADDRNOTAVAIL)
    _system_socket.bind(self, address)


def _sendto(self, data, *arguments):
    buffer = _system_socket.getsockopt(self, socket.SOL_SOCKET, socket.SO_SNDBUF)
    if len(data) > (DATAGRAM_BYTES if buffer == _DEFAULT_BUFFER else buffer):
        raise _error(errno.EMSGSIZE)
    return _system_socket.sendto(self, data, *arguments)


def _getsockopt(self, level, option, *arguments):
    if (level, option) == (socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
        raise _error(errno.ENOPROTOOPT)
    return _system_socket.getsockopt(self, level, option, *arguments)


def _socketpair(*arguments, **keywords):
    pair = _system_pair(*arguments, **keywords)
    for each in pair:
        each.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, SOCKET_PAIR_BYTES // 2)  # Linux doubles it
    return pair


sysconfig.get_config_vars()
os.process_cpu_count = os.cpu_count  # as where `sched_getaffinity` is missing
for module, names in MISSING.items():
    for name in names.split():
        vars(module).pop(name, None)
for module, name in ((builtins, "open"), (io, "open"), (os, "stat"), (os, "listdir"), (os, "scandir")):
    setattr(module, name, _WithoutLinuxPaths(getattr(module, name)))
os.supports_follow_symlinks.add(os.stat)
socket.socket.bind, socket.socket.sendto, socket.socketpair = _bind, _sendto, _socketpair
socket.socket.getsockopt = _getsockopt
fcntl.F_FULLFSYNC = fcntl.F_GETFD
resource.setrlimit(resource.RLIMIT_NOFILE, (FILES, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
sys.platform = "darwin"
