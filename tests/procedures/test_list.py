"""The list of procedures matches the manual and the tests."""

import re
from pathlib import Path

import pytest

from tests.documents import DOCS, NAMED_TEST, complaint_about

LIST = Path(__file__).with_name("README.md").read_text("utf-8")


@pytest.mark.parametrize(
    "page",
    ["cluster", "cluster-reference", "../deploy/README", "backups", "upgrading", "proxy", "runbook"],
)
def test_every_section_with_commands_or_numbered_steps_is_listed(page: str) -> None:
    _, *parts = re.split(r"^##+ (.*)", (DOCS / f"{page}.md").read_text("utf-8"), flags=re.MULTILINE)
    sections = dict(zip(parts[::2], parts[1::2], strict=True))
    with_steps = {title for title, text in sections.items() if re.search(r"```(sh|console)|\n1\. ", text)}
    assert with_steps <= set(re.findall(rf"\| {page}\.md: (.*?) \|", LIST)) <= set(sections)


def test_every_listed_test_exists() -> None:
    assert {complaint_about(*each) for each in set(re.findall(NAMED_TEST, LIST))} == {None}
