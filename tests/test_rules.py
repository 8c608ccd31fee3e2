"""The rules of Raft on their page (`tests/raft-rules.md`) name only functions and tests that exist."""

import importlib
import re
from typing import Final

import pytest

from tests.documents import DOCS, NAMED_TEST, TESTS, complaint_about

PAGE: Final = (TESTS / "raft-rules.md").read_text(encoding="utf-8")
RULES, _, NOT_IMPLEMENTED = PAGE[PAGE.index("## Figure 2") :].partition("## Not implemented")
ITEMS: Final = [" ".join(item.split()) for item in re.findall(r"^- (.+(?:\n  .+)*)$", RULES, re.MULTILINE)]
ITEM: Final = re.compile(rf"(?P<rule>.+): `(?P<function>[\w.]+)`, {NAMED_TEST}")
ROWS: Final = [match.group("rule", "function", "file", "test") for item in ITEMS if (match := ITEM.fullmatch(item))]


def test_every_raft_rule_in_the_docs_names_a_function_and_a_test() -> None:
    """An item that this file cannot read is not checked; so there is none, outside of what is not implemented."""
    lines = [line for line in RULES.splitlines() if line and not line.startswith(("## ", "  "))]
    assert len(lines) == len(ITEMS) == len(ROWS) > 0
    assert NOT_IMPLEMENTED


@pytest.mark.parametrize(("rule", "function"), [row[:2] for row in ROWS])
def test_function_that_the_docs_name_for_a_raft_rule_exists(rule: str, function: str) -> None:
    """Named from `actors` on: a module, perhaps a class, and a function."""
    parts = ["actors", *function.split(".")]
    length = max(
        end for end in range(1, len(parts)) if (DOCS.parent.joinpath(*parts[:end])).with_suffix(".py").exists()
    )
    named: object = importlib.import_module(".".join(parts[:length]))
    for part in parts[length:]:
        named = getattr(named, part, None)
    assert callable(named) or isinstance(named, property), f"'{rule}' names {function}, which does not exist"


@pytest.mark.parametrize(("rule", "file", "test"), [(row[0], *row[2:]) for row in ROWS])
def test_test_that_the_docs_name_for_a_raft_rule_exists(rule: str, file: str, test: str) -> None:
    """Named by its file, wherever that is under `tests`; not two of the same name in two such files."""
    complaint = complaint_about(file, test)
    assert complaint is None, f"'{rule}' names {complaint}"


def test_readme_links_the_file_of_each_rule_of_figure_2() -> None:
    """Its table names no extension, so a reader finds the whole figure without opening one."""
    readme = (DOCS.parent / "README.md").read_text(encoding="utf-8")
    section = readme.partition("## Figure 2 in the code")[2].partition("\n## ")[0]
    linked = {path.replace("/", ".") for path in re.findall(r"\(actors/([\w/]+)\.py\)", section)}
    modules = set(re.findall(r"`([a-z_.]+)\.[A-Z]\w+\.\w+`", RULES.partition("## Raft §5.1")[0]))
    assert "consensus.paper.rules" in modules
    assert modules <= linked
    assert [name for name in linked if name.startswith("consensus.") and ".paper." not in name] == []
