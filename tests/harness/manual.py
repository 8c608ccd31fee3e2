"""The commands of the manual, found by a part of their text."""

import re

from tests.harness.nodes import ROOT

_CODE = re.compile(r"^ *```(\w*)\n(.*?)^ *```|`([^`]+)`", re.DOTALL | re.MULTILINE)


def block(page: str, part: str) -> str:
    """Return the first code block or inline code of a page that contains `part`; of a console, only the commands."""
    for kind, fenced, inline in _CODE.findall((ROOT / "docs" / page).read_text("utf-8")):
        code: str = "\n".join(re.findall(r"^\$ (.*)", fenced, re.MULTILINE)) if kind == "console" else fenced or inline
        if part in code:
            return code.replace("\\\n", "")
    raise AssertionError(f"docs/{page} has no command with {part!r}")


def line(page: str, part: str) -> str:
    """Return the first command of a page that contains `part`, without its comment."""
    return next(each for each in block(page, part).splitlines() if part in each).partition("  #")[0].strip()
