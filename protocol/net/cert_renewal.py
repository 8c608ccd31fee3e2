"""Certificate renewal and reload in a running node, for its own certificates and for replaced `--tls` files."""

import os
import threading
import time
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import Final, Never

from protocol.net.errors import ClusterError
from protocol.net.tls import Tls, tls_files
from util.log_message import LogMessage
from util.systems import drop_cached_pages

CHECK_INTERVAL_S: Final = 2.0


class CertificateReloader:
    """Periodically reloads changed TLS files in `folder`, after calling `renew` to reissue them if due.

    Open connections are unaffected. Invalid files are logged once, and the previous certificate stays in use.
    """

    def __init__(
        self, folder: Path, tls: Tls, log: Callable[[str], None], renew: Callable[[], object] = lambda: None
    ) -> None:
        self._files: Final = tls_files(folder)
        self._tls: Final = tls
        self._log: Final = log
        self._renew: Final = renew
        self._seen = self._stamps()
        self._last_error = ""
        """The error of the previous check; empty if it succeeded."""
        self._logged: Final[set[str]] = set()

    def start(self, every_s: float = CHECK_INTERVAL_S) -> None:
        """Start a daemon thread that checks the files every `every_s` seconds."""
        threading.Thread(target=self._run, args=(every_s,), name="certificates", daemon=True).start()

    def _run(self, every_s: float) -> Never:
        while True:
            time.sleep(every_s)
            self.check()

    def check(self) -> None:
        """Renew and reload once. An error is logged only if it repeats, since the files may be halfway replaced."""
        try:
            self._renew()
            stamps = self._stamps()
            if stamps != self._seen:
                self._tls.reload()
                self._seen = stamps
                text = f"Reloaded {self._files[1]}: new connections use the new certificate."
                self._log(LogMessage("info", "certificate.reloaded", text, path=self._files[1]))
            self._last_error = self._tls.fault = ""
            self._logged.clear()
        except ClusterError as error:
            self._failed(str(error))
        except Exception as error:  # noqa: BLE001  # it is logged, and the next check tries again
            self._failed(f"Cannot reload the certificate: {error!r}.")

    def _failed(self, reason: str) -> None:
        """Log an error once, when two consecutive checks have failed with it."""
        if reason == self._last_error:
            self._tls.fault = reason if self._stamps() != self._seen else ""  # a failed renewal leaves valid files
        if reason == self._last_error and reason not in self._logged:
            self._logged.add(reason)
            text = f"{reason} The previous certificate stays in use."
            self._log(LogMessage("error", "certificate.reload_failed", text, reason=reason))
        self._last_error = reason

    def _stamps(self) -> tuple[object, ...]:
        """Return each file's change time, inode and checksum, to detect a change; empty if one is missing."""
        try:
            return tuple(map(_stamp, self._files))
        except OSError:
            return ()


def _stamp(path: Path) -> tuple[int, int, int]:
    with path.open("rb") as file:
        drop_cached_pages(file.fileno())
        status = os.fstat(file.fileno())
        return status.st_ctime_ns, status.st_ino, zlib.crc32(file.read())
