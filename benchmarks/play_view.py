"""The time until `play --browser` shows its page, and until a click shows its result after a long session.

The browser is already open, as it would be on a desktop. The session runs at the highest speed, with a put, a kill or
a restart each second. The last clicks are two undos, a second apart.
"""

import argparse
import time
from collections.abc import Iterable
from itertools import cycle
from pathlib import Path
from statistics import median
from typing import Final

from tests.audit.browser import browser
from tests.harness.runner import Parser, print_table, require
from tests.simulator.play.browser.view import View, playing

KEYS: Final = (("p", "p"), ("1", "k"), ("p", "p"), ("1", "r"), ("0", "k"), ("p", "p"), ("0", "r"))
_CLICK: Final = """new Promise((done) => {
    const [began, transcript] = [performance.now(), document.getElementById("transcript")];
    const commands = () => [...transcript.querySelectorAll(".command")]
        .filter((each) => /^> (?!wait)/.test(each.textContent));
    const before = commands().at(-1);
    document.querySelector("button[data-key=KEY]").click();
    const look = () => commands().at(-1) === before ? requestAnimationFrame(look) : done(performance.now() - began);
    requestAnimationFrame(look);
})"""


def add_options(parser: Parser) -> None:
    """Add the length of the session."""
    parser.number("--seconds", 600, "length of the session")


def click_s(view: View, key: str) -> float:
    """Click the button that has this key, and return the seconds until a frame shows its command."""
    took_ms = view.chrome.evaluate(_CLICK.replace("KEY", key))
    assert isinstance(took_ms, int | float)
    time.sleep(1)
    return took_ms / 1000


def run(options: argparse.Namespace, directory: Path) -> Iterable[str]:
    """Open the view, play, and print the times."""
    require("chromium")
    with browser(directory / "profile") as chrome:
        began = time.monotonic()
        with playing(directory) as play:
            view = View(chrome, play.address)
            opened_s, clicks_s = time.monotonic() - began, []
            view.press("+", "+")
            for card, key in cycle(KEYS):
                if time.monotonic() - began > options.seconds:
                    break
                view.press(card)
                clicks_s.append(click_s(view, key))
            undos_s = [click_s(view, "u") for _ in range(2)]
            print(f"The session has reached {view.text('#clock')} of virtual time.")
    times = {"opening": [opened_s], "clicks": clicks_s, "last ten clicks": clicks_s[-10:], "undo": undos_s}
    rows = ((name, len(each), f"{median(each):.3f}", f"{max(each):.3f}") for name, each in times.items())
    print_table(("", "count", "median s", "maximum s"), *rows)
    return ()
