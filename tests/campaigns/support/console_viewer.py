"""The requests of a browser in which the console is open."""

import base64
import http.client
import ssl
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from http import HTTPStatus
from itertools import count
from typing import Final

from tests.harness.scraping import TIMEOUT_S

TIMELINE_EVERY_S: Final = 5
PAGE_EVERY_S: Final = 10
PAGES: Final = ("/", "/api/keys?db=0", "/api/locks?db=0", "/api/streams?db=0", "/api/objects?db=0", "/api/slow")


class ConsoleViewer:
    """A user who keeps the overview open, with the last hour's timeline, and opens the other pages in turn."""

    def __init__(self, address: str, authority: str, user: str, password: str) -> None:
        self.requests = 0
        self._address: Final = address
        self._tls: Final = ssl.create_default_context(cafile=authority)
        self._headers: Final = {"Authorization": f"Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}"}
        self._errors: Final[Counter[str]] = Counter()

    def run(self, stop: threading.Event) -> None:
        """Send requests over HTTPS until `stop` is set."""
        with closing(http.client.HTTPSConnection(self._address, timeout=TIMEOUT_S, context=self._tls)) as connection:
            for second in count():
                self._get(connection, "/api/overview")
                if second % TIMELINE_EVERY_S == 0:
                    self._get(connection, "/api/timeline?seconds=3600")
                if second % PAGE_EVERY_S == 0:
                    self._get(connection, PAGES[second // PAGE_EVERY_S % len(PAGES)])
                if stop.wait(1):
                    return

    def _get(self, connection: http.client.HTTPSConnection, path: str) -> None:
        self.requests += 1
        try:
            connection.request("GET", path, headers=self._headers)
            response = connection.getresponse()
            body = response.read()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            self._errors[f"{path}: {error!r}"] += 1
        else:
            if response.status != HTTPStatus.OK:
                self._errors[f"{path}: {response.status} {body[:200]!r}"] += 1

    def violations(self) -> Iterator[str]:
        """Yield a message for each kind of failed request."""
        return (f"{number:,} times: the console's {error}" for error, number in self._errors.items())
