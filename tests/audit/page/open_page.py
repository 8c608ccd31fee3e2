"""A page that is open in a real browser."""

from dataclasses import dataclass
from pathlib import Path

from tests.audit.browser import Browser

CUT_OFF = """[...document.querySelectorAll("body *")].filter((each) => {
  const { overflowX, overflowY } = getComputedStyle(each);
  const scrolls = each.matches("[role=tabpanel], #picture, #names");
  return each.clientWidth && !each.matches("select, input, #picture") && (
    (overflowX !== "visible" && each.scrollWidth > each.clientWidth + 1)
    || (overflowY !== "visible" && !scrolls && each.scrollHeight > each.clientHeight + 1)
    || each.getBoundingClientRect().right > innerWidth + 1);
}).map((each) => `${each.id || each.tagName}: ${each.textContent.slice(0, 80)}`)"""


@dataclass(frozen=True, slots=True)
class Shown:
    """A page that is open."""

    browser: Browser

    def describe(self, path: str) -> object:
        return self.browser.evaluate(f"window.viewer.describe().{path}")

    def number(self, path: str) -> int:
        value = self.describe(path)
        assert isinstance(value, int)
        return value

    def place(self, kind: str, number: int) -> tuple[float, float]:
        """Where a thing is on the page."""
        found = self.browser.evaluate(f"window.viewer.locate({{ type: '{kind}', id: {number} }})")
        assert isinstance(found, dict), f"{kind} {number} is not drawn"
        return float(found["x"]), float(found["y"])

    def show(self, start: float, end: float) -> None:
        self.browser.evaluate(f"window.viewer.show({start}, {end})")
        self.browser.settle()

    def text(self, selector: str) -> str:
        return str(self.browser.evaluate(f"document.querySelector({selector!r}).textContent"))

    def press_button(self, selector: str) -> None:
        self.browser.evaluate(f"document.querySelector({selector!r}).click()")
        self.browser.settle()

    def search(self, what: str, wanted: str) -> None:
        self.browser.evaluate(f"document.getElementById('search-what').value = {what!r}")
        self.browser.evaluate(f"document.getElementById('search-for').value = {wanted!r}")
        self.browser.evaluate("document.getElementById('search').requestSubmit()")
        self.browser.settle()


def opened(chrome: Browser, page: Path) -> Shown:
    chrome.errors.clear()
    chrome.requested.clear()
    chrome.open(page)
    chrome.settle()
    return Shown(chrome)
