"""The runbook matches the campaign `incidents`."""

import re

from tests.campaigns.incidents import ROWS
from tests.documents import DOCS


def test_runbook_has_one_line_for_each_row_of_the_campaign() -> None:
    runbook = (DOCS / "runbook.md").read_text("utf-8")
    assert re.findall(r"^\| `([a-z-]+)` \|", runbook, re.MULTILINE) == list(ROWS)
