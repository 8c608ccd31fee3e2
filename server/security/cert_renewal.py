"""Certificates are renewed while a node runs: by itself, or by whoever replaces the files of `--tls`."""

import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final, Never

from server.net.errors import ClusterError
from server.net.tls import CA_CERTIFICATE, CERTIFICATE, KEY, Tls
from util.log_message import LogMessage

CHECK_INTERVAL_S: Final = 60.0


class CertificateReloader:
    """Looks now and then whether there are new files in `folder`; `renew` makes them, where it is time for that.

    Connections that are open stay as they are. Files that are of no use are told of once, and the old ones go on.
    """

    def __init__(
        self, folder: Path, tls: Tls, log: Callable[[str], None], renew: Callable[[], object] = lambda: None
    ) -> None:
        self._files: Final = tuple(folder / name for name in (CA_CERTIFICATE, CERTIFICATE, KEY))
        self._tls: Final = tls
        self._log: Final = log
        self._renew: Final = renew
        self._seen = self._stamps()
        self._trouble = ""
        """What was wrong at the last look."""
        self._told: Final[set[str]] = set()

    def start(self, every_s: float = CHECK_INTERVAL_S) -> None:
        """Go on until the process ends."""
        threading.Thread(target=self._run, args=(every_s,), name="certificates", daemon=True).start()

    def _run(self, every_s: float) -> Never:
        while True:
            time.sleep(every_s)
            self.look()

    def look(self) -> None:
        """Once. Who replaces several files is given the time until the next look."""
        try:
            self._renew()
            stamps = self._stamps()
            if stamps != self._seen:
                self._tls.reload()
                self._seen = stamps
                text = f"Reloaded {self._files[1]}: new connections use the new certificate."
                self._log(LogMessage("info", "certificate.reloaded", text, path=self._files[1]))
            self._trouble = ""
            self._told.clear()
        except ClusterError as error:
            self._failed(str(error))
        except Exception as error:  # noqa: BLE001  # it is logged, and the next check tries again
            self._failed(f"Cannot reload the certificate: {error!r}.")

    def _failed(self, reason: str) -> None:
        """Log a reason once, when two checks in a row have met it."""
        if reason == self._trouble and reason not in self._told:
            self._told.add(reason)
            text = f"{reason} The previous certificate stays in use."
            self._log(LogMessage("error", "certificate.reload_failed", text, reason=reason))
        self._trouble = reason

    def _stamps(self) -> tuple[object, ...]:
        """What changes when a file is replaced."""
        try:
            return tuple((found.st_mtime_ns, found.st_ino) for found in (each.stat() for each in self._files))
        except OSError:
            return ()
