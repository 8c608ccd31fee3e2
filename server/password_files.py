"""The thread that reads a node's password file and the requests of `reset-password`."""

from collections.abc import Callable
from pathlib import Path
from typing import Final

from protocol.net.errors import ClusterError
from server.control.passwords import CHECK_INTERVAL_S
from server.sampler import Sampler
from server.security import password_reset
from server.worker import Worker


class PasswordFiles:
    """Passes the files in `directory` to the passwords actor. `read` reads the password, or raises ClusterError."""

    def __init__(self, directory: Path, read: Callable[[], bytes | None], sampler: Sampler) -> None:
        self._directory: Final = directory
        self._read: Final = read
        self._sampler: Final = sampler
        self._done: list[str] = []
        self._worker: Final = Worker("passwords", self.check, CHECK_INTERVAL_S)

    def start(self, password: bytes | None) -> None:
        """Start the thread. Call it before the actors run, so that no login precedes the report of `password`."""
        self._sampler.check_passwords(password)
        self._worker.start()

    def acknowledge(self, digest: str) -> None:
        """Tell `reset-password`, in the background, that the reset to this hash is done."""
        self._done.append(digest)
        self._worker.wake()

    def check(self) -> float:
        """Acknowledge a reset, or else read the files. Return the seconds until the next check."""
        reset = password_reset.requested(self._directory)
        if self._done:
            if self._done.pop() == reset:
                password_reset.acknowledge(self._directory)
            return CHECK_INTERVAL_S
        try:
            self._sampler.check_passwords(self._read(), reset=reset)
        except ClusterError as error:
            self._sampler.check_passwords(None, error=str(error), reset=reset)
        return CHECK_INTERVAL_S
