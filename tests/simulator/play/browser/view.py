"""`typed-raft play --browser` as a process, and its page in a real browser."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.audit.browser import PATIENCE_S, Browser
from tests.documents import DOCS

ENVIRONMENT = os.environ | {"PYTHONPATH": str(DOCS.parent), "BROWSER": "", "DISPLAY": "", "WAYLAND_DISPLAY": ""}
NO_BROWSER = {"BROWSER": "true"} if sys.platform == "darwin" else {}


class Play:
    """A session whose prompt reads from a pipe."""

    def __init__(self, process: "subprocess.Popen[str]") -> None:
        self.process = process
        self.address = self.read_until("The view is at ").split()[-1]

    def read_until(self, text: str) -> str:
        assert self.process.stdout is not None
        printed = ""
        while text not in printed:
            line = self.process.stdout.readline()
            assert line, printed
            printed += line
        return printed

    def type(self, line: str, awaited: str) -> str:
        assert self.process.stdin is not None
        print(line, file=self.process.stdin, flush=True)
        return self.read_until(awaited)


@contextmanager
def playing(directory: Path, *options: str) -> Iterator[Play]:
    command, pipe = [sys.executable, "-m", "typed_raft", "play", "--browser", *options], subprocess.PIPE
    with subprocess.Popen(
        command, cwd=directory, env=ENVIRONMENT | NO_BROWSER, stdin=pipe, stdout=pipe, text=True
    ) as process:
        try:
            yield Play(process)
        finally:
            process.terminate()


class View:
    """The page at 1280×720, used with the mouse and the keyboard."""

    def __init__(self, chrome: Browser, address: str) -> None:
        self.chrome = chrome
        chrome.call("Emulation.setDeviceMetricsOverride", width=1280, height=720, deviceScaleFactor=1, mobile=False)
        chrome.call("Page.navigate", url="about:blank")
        chrome.errors.clear()
        chrome.requested.clear()
        chrome.call("Page.navigate", url=address)
        self.until("document.querySelector('.node, #ended:not([hidden])')")

    def until(self, condition: str) -> object:
        """Wait until a JavaScript expression is true, and return its value if that is an array."""
        value = self.chrome.evaluate(f"""new Promise((done) => {{
            const end = Date.now() + {PATIENCE_S * 900};
            const look = () => {{
                const value = ({condition});
                if (value || Date.now() > end) done(Array.isArray(value) ? value : Boolean(value));
                else setTimeout(look, 5);
            }};
            look();
        }})""")
        assert value, (condition, self.text("body"), self.chrome.errors)
        return value

    def shows(self, selector: str, text: str) -> None:
        """Wait until an element contains a text."""
        self.until(f"document.querySelector({json.dumps(selector)})?.textContent.includes({json.dumps(text)})")

    def text(self, selector: str) -> str:
        return " ".join(self.texts(selector))

    def texts(self, selector: str) -> list[str]:
        """The texts of the visible elements that match."""
        found = self.chrome.evaluate(
            f"[...document.querySelectorAll({json.dumps(selector)})]"
            ".filter((each) => each.getClientRects().length).map((each) => each.innerText ?? each.textContent)"
        )
        assert isinstance(found, list)
        return found

    def click(self, selector: str, text: str = "", *, finishes: bool = True) -> None:
        """Wait for a matching element that contains `text`, and click the first."""
        place = self.until(f"""(() => {{
            const box = [...document.querySelectorAll({json.dumps(selector)})]
                .find((each) => each.textContent.includes({json.dumps(text)}))?.getBoundingClientRect();
            return box && [box.x + box.width / 2, box.y + box.height / 2];
        }})()""")
        assert isinstance(place, list)
        self.chrome.click(*place)
        if finishes:
            self.finish()

    def on_node(self, number: int, label: str) -> None:
        """Click a node, and then a button of its card."""
        self.click(f"[data-node='{number:04}'] .body")
        self.click("#card button", label)

    def press(self, *keys: str) -> None:
        for key in keys:
            self.chrome.press(key)
            self.finish()

    def fill(self, text: str) -> None:
        """Replace the text of the field that has the focus."""
        self.chrome.evaluate("document.activeElement.select()")
        self.chrome.call("Input.insertText", text=text)

    def enter(self, *lines: str) -> None:
        """Type commands into the page."""
        for line in lines:
            self.press("/")
            self.fill(line)
            self.chrome.call("Input.dispatchKeyEvent", type="keyDown", key="Enter", text="\r", windowsVirtualKeyCode=13)
            self.press("Escape")

    def choose_lesson(self, name: str) -> None:
        self.press("l")
        self.chrome.evaluate(f"""document.activeElement.value = "{name}";
            document.activeElement.dispatchEvent(new Event("change"))""")
        self.finish()

    def start_afresh(self) -> None:
        """Start a new cluster for free play, and pause it before its first frame."""
        self.chrome.evaluate("""(async () => {
            const lessons = document.getElementById("lessons");
            lessons.value = "";
            lessons.dispatchEvent(new Event("change"));
            await viewer.finish();
            document.getElementById("run").click();
        })()""")

    def finish(self) -> None:
        """Wait for the replies, and skip the rest of the animation."""
        self.chrome.evaluate("viewer.finish()")

    def commands(self) -> list[str]:
        return [each.removeprefix("> ") for each in self.texts("#transcript .command") if each]
