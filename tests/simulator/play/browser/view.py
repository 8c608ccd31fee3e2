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
KEY_CODES = {"Tab": 9, "Enter": 13, "Escape": 27, " ": 32, "ArrowUp": 38, "ArrowDown": 40}
"""Chromium performs the default action of these keys only if it is given their codes."""


class Play:
    """A session whose prompt reads from a pipe."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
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
def playing(directory: Path, *options: str, machine: str = "") -> Iterator[Play]:
    command, pipe = [sys.executable, "-m", "typed_raft", "play", "--browser", *options], subprocess.PIPE
    environment = ENVIRONMENT | NO_BROWSER | ({"RAFT_MACHINE": machine} if machine else {})
    with subprocess.Popen(command, cwd=directory, env=environment, stdin=pipe, stdout=pipe, text=True) as process:
        try:
            yield Play(process)
        finally:
            process.terminate()


class View:
    """The page, used with the mouse and the keyboard."""

    def __init__(self, chrome: Browser, address: str, width: int = 1280, height: int = 720) -> None:
        self.chrome = chrome
        chrome.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)
        chrome.call("Page.navigate", url="about:blank")
        chrome.errors.clear()
        chrome.requested.clear()
        chrome.call("Page.navigate", url=address)
        self.until("document.querySelector('.node, #ended:not([hidden])')")

    def reload(self) -> None:
        self.chrome.evaluate("window.isOld = true")
        self.chrome.call("Page.reload")
        self.chrome.call("Page.getFrameTree")  # is answered once the new document has replaced the old one
        self.until("!window.isOld && document.querySelector('.node')")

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

    def click(self, selector: str, text: str = "", *, finishes: bool = True, times: int = 1) -> None:
        """Wait for a matching element that contains `text`, and click the first."""
        place = self.until(f"""(() => {{
            const box = [...document.querySelectorAll({json.dumps(selector)})]
                .find((each) => each.textContent.includes({json.dumps(text)}))?.getBoundingClientRect();
            return box && [box.x + box.width / 2, box.y + box.height / 2];
        }})()""")
        assert isinstance(place, list)
        self.chrome.click(*place)
        for count in range(2, times + 1):
            for kind in ("mousePressed", "mouseReleased"):
                self.chrome.mouse(kind, *place, button="left", clickCount=count)
        if finishes:
            self.finish()

    def on_node(self, number: int, label: str) -> None:
        """Click a node, and then a button of its card."""
        self.click(f"[data-node='{number:04}'] .body")
        self.click("#card button", label)

    def press(self, *keys: str, finishes: bool = True) -> None:
        for key in keys:
            text = {"Enter": "\r"}.get(key, key if len(key) == 1 else "")
            for kind in ("keyDown", "keyUp"):
                code = KEY_CODES.get(key, 0)
                self.chrome.call("Input.dispatchKeyEvent", type=kind, key=key, text=text, windowsVirtualKeyCode=code)
            self.finish() if finishes else self.chrome.settle()

    def fill(self, text: str) -> None:
        """Replace the text of the field that has the focus."""
        self.chrome.evaluate("document.activeElement.select()")
        self.chrome.call("Input.insertText", text=text)

    def enter(self, *lines: str) -> None:
        """Type commands into the page."""
        for line in lines:
            self.press("/")
            self.fill(line)
            self.press("Enter", "Escape")

    def choose_lesson(self, name: str) -> None:
        self.press("l")
        self.click(f"#lessons [value='{name}']")

    def start_afresh(self) -> None:
        """Start a new cluster for free play, and pause it before its first frame."""
        self.chrome.evaluate("""(async () => {
            document.querySelector("#lessons [value='']").click();
            await viewer.finish();
            document.getElementById("run").click();
        })()""")

    def finish(self) -> None:
        """Wait for the replies, and skip the rest of the animation."""
        self.chrome.evaluate("viewer.finish()")

    def pause_next(self) -> None:
        """Press the lesson's Next, and pause its animation before the first frame."""
        self.chrome.evaluate("""new Promise((done) => {
            const observer = new MutationObserver(() => {
                observer.disconnect();
                done(document.getElementById("run").click());
            });
            observer.observe(document.getElementById("commands"), { childList: true });
            document.getElementById("next").click();
        })""")
        self.chrome.settle()

    def cut_off_texts(self) -> list[str]:
        """The texts that reach beyond their box or the window. Only the history and the logs may scroll."""
        found = self.chrome.evaluate("""[...document.querySelectorAll("body, body *:not(svg, svg *, input, #table)")]
            .filter((each) => each.clientWidth && !each.matches("table *, .arrow, #stage") && (
                each.scrollWidth > each.clientWidth + 1 || each.getBoundingClientRect().right > innerWidth + 1
                    && !each.matches("table")
                || each.scrollHeight > each.clientHeight + 2 && !each.matches("#transcript, #deliveries")))
            .map((each) => `${each.id || each.tagName}: ${each.textContent.slice(0, 80)}`)""")
        assert isinstance(found, list)
        return found

    def commands(self) -> list[str]:
        return [each.removeprefix("> ") for each in self.texts("#transcript .command") if each]
