"""The console in a browser."""

import json

import pytest

from tests.audit.browser import PATIENCE_S
from tests.server.monitoring.conftest import metrics_of


class Page:
    """A tab with the console."""

    def __init__(self, chrome) -> None:
        self.chrome = chrome
        self.evaluate = chrome.evaluate

    def open(self, node, place: str = "", login: str = "", verdict: str = "3 of 3 voters healthy") -> None:
        self.chrome.call("Page.navigate", url="about:blank")
        self.chrome.errors.clear()
        self.chrome.requested.clear()
        self.chrome.call("Page.navigate", url=f"http://{login}{metrics_of(node)}/{place}")
        self.shows(verdict, "#verdict")

    def text(self, selector: str = "body") -> str:
        return self.evaluate(f"document.querySelector({json.dumps(selector)})?.innerText ?? ''")

    def texts(self, selector: str) -> list[str]:
        return self.evaluate(f"[...document.querySelectorAll({json.dumps(selector)})].map((each) => each.innerText)")

    def shows(self, text: str, selector: str = "body") -> int:
        """Wait until the element has this text, and return the number of polls that began before it did."""
        test = f"Boolean(document.querySelector({json.dumps(selector)})?.innerText.includes({json.dumps(text)}))"
        self.evaluate(
            "window.plainFetch ??= window.fetch.bind(window); window.missed = 0; window.fetch = (url, options) => {"
            f"window.missed += String(url).endsWith('overview') && !{test};"
            "return window.plainFetch(url, options) }; 0"
        )
        self.until(test)
        return self.evaluate("window.missed ?? 0")

    def until(self, condition: str) -> None:
        """Wait until a JavaScript expression is true. It is evaluated after each change of the document."""
        waiting = f"""new Promise((done) => {{
            const end = (holds) => {{ observer.disconnect(); done(holds); }};
            const look = () => ({condition}) && end(true);
            const observer = new MutationObserver(look);
            observer.observe(document, {{ subtree: true, childList: true, characterData: true, attributes: true }});
            setTimeout(end, {PATIENCE_S * 1000 / 2}, false);
            look();
        }})"""
        assert any(self.evaluate(waiting) for _ in range(4)), (condition, self.text())

    def tab_to(self, selector: str) -> None:
        for _ in range(30):
            self.chrome.press("Tab")
            if self.evaluate(f"document.activeElement.matches({json.dumps(selector)})"):
                return
        pytest.fail(f"the keyboard does not reach {selector}")

    def click(self, selector: str) -> None:
        self.evaluate(f"document.querySelector({json.dumps(selector)}).click()")

    def search(self, text: str) -> None:
        """Type `text` into the search field, press Enter, and wait for a new result."""
        self.evaluate("document.querySelector('.results').id = 'old'; document.querySelector('input').select()")
        self.chrome.call("Input.insertText", text=text)
        self.chrome.press("Enter")
        self.until("document.querySelector('.results:not(#old)[aria-busy=false]')")
