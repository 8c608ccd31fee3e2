"""Firefox without a window, driven by its Marionette protocol on loopback, with no library."""

import json
import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path

import pytest

from tests.audit.browser import PATIENCE_S
from tests.harness.nodes import until

ENTER = "\ue007"

PREFERENCES = {
    "marionette.port": 0,
    "devtools.console.stdout.content": True,
    # No background network access: no name is resolved, and the services that would ask for one are off.
    "network.dns.disabled": True,
    "network.trr.mode": 5,
    "network.proxy.type": 0,
    "services.settings.server": "data:,#remote-settings-dummy/v1",
    "browser.region.network.url": "",
    "browser.startup.page": 0,
    "browser.startup.homepage_override.mstone": "ignore",
    **dict.fromkeys(
        (
            *("app.normandy.enabled", "app.update.auto", "browser.newtabpage.enabled", "browser.search.update"),
            *("browser.safebrowsing.downloads.enabled", "browser.safebrowsing.malware.enabled"),
            *("browser.safebrowsing.phishing.enabled", "datareporting.healthreport.uploadEnabled"),
            *("datareporting.policy.dataSubmissionEnabled", "datareporting.usage.uploadEnabled"),
            *("dom.push.connection.enabled", "extensions.getAddons.cache.enabled", "extensions.update.enabled"),
            *("extensions.systemAddon.update.enabled", "media.gmp-manager.updateEnabled", "toolkit.telemetry.enabled"),
            *("network.captive-portal-service.enabled", "network.connectivity-service.enabled"),
        ),
        False,
    ),
}
ENVIRONMENT = {"MOZ_DISABLE_NONLOCAL_CONNECTIONS": "1", "MOZ_CRASHREPORTER_DISABLE": "1"}
"""Firefox exits rather than connect to another machine."""


@contextmanager
def firefox(profile: Path) -> Iterator[Firefox]:
    """A fresh browser, whose profile is the empty directory `profile`; skips the test where there is none."""
    if (program := shutil.which("firefox-esr")) is None:
        pytest.skip("skipped: no firefox-esr (on Debian: apt-get install firefox-esr)")
    lines = (f"user_pref({json.dumps(name)}, {json.dumps(value)});\n" for name, value in PREFERENCES.items())
    (profile / "user.js").write_text("".join(lines))
    command = (program, "--headless", "--marionette", "--no-remote", "--profile", profile)
    log, port_file = profile / "output", profile / "MarionetteActivePort"
    environment = os.environ | ENVIRONMENT | {"HOME": str(profile)}
    with log.open("w") as output, subprocess.Popen(command, env=environment, stdout=output, stderr=output) as process:
        try:
            port = until(
                lambda: port_file.exists() and port_file.read_text(), "Firefox does not listen", 4 * PATIENCE_S
            )
            with (
                socket.create_connection(("127.0.0.1", int(port)), 4 * PATIENCE_S) as stream,
                stream.makefile("rwb") as file,
            ):
                yield Firefox(file, log)
        finally:
            process.terminate()
            with suppress(subprocess.TimeoutExpired):
                process.wait(PATIENCE_S)
            process.kill()


class Firefox:
    """A browser page. A command that names an element waits for it."""

    def __init__(self, file, log: Path) -> None:
        self._file, self._log, self._numbers = file, log, count()
        self._receive()  # the greeting
        timeout_ms = int(2 * PATIENCE_S * 1000)
        self._call("NewSession", timeouts={"implicit": timeout_ms, "script": timeout_ms})
        self._call("SetWindowRect", width=1024, height=768)

    @property
    def errors(self) -> list[str]:
        """The errors of the pages' scripts so far."""
        starts = ("JavaScript error: http", "JavaScript error: file", "JavaScript error: ,")
        return [line for line in self._log.read_text(errors="replace").splitlines() if line.startswith(starts)]

    def open(self, url: str) -> None:
        self._call("Navigate", url=url)

    def evaluate(self, expression: str) -> object:
        """The value of an expression, or of the promise that it gives."""
        return self._call("ExecuteScript", script=f"return {expression}", args=[])["value"]

    def shows(self, selector: str, text: str) -> None:
        """Wait until an element contains a text."""
        self.evaluate(f"""new Promise((done) => {{
            const look = () => document.querySelector({json.dumps(selector)})?.textContent.includes({json.dumps(text)})
                ? done() : requestAnimationFrame(look);
            look();
        }})""")

    def click(self, selector: str) -> None:
        self._call("ElementClick", id=self._element(selector))

    def type(self, selector: str, keys: str) -> None:
        self._call("ElementSendKeys", id=self._element(selector), text=keys)

    def _element(self, selector: str) -> str:
        (reference,) = self._call("FindElement", using="css selector", value=selector)["value"].values()
        return reference

    def _call(self, command: str, **parameters: object) -> dict:
        request = json.dumps([0, next(self._numbers), f"WebDriver:{command}", parameters]).encode()
        self._file.write(b"%d:%s" % (len(request), request))
        self._file.flush()
        _, _, error, result = self._receive()
        assert error is None, (parameters, error["message"], self.errors)
        return result

    def _receive(self) -> list:
        length = b"".join(iter(lambda: self._file.read(1) or pytest.fail("Firefox has exited"), b":"))
        return json.loads(self._file.read(int(length)))
