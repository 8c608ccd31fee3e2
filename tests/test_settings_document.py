"""The page of settings (`docs/settings.md`) names the variables that the code has."""

import re
from dataclasses import fields
from typing import Final

import pytest

from actors.settings import OTHERS, PROFILE, SEED, Settings, described, known_variables, variable
from tests.documents import DOCS

PAGE: Final = (DOCS / "settings.md").read_text(encoding="utf-8")
ROWS: Final = {
    re.split(r"[` ]", cells[0])[1]: cells[1:]
    for line in PAGE.splitlines()
    if line.startswith("| `")
    for cells in [[cell.strip() for cell in line.strip("|").split(" | ")]]
}
RANGES: Final = re.findall(r"^ +(RAFT_\w+) .*\(from \d+ to \d+\)$", described(), re.MULTILINE)


@pytest.mark.parametrize("name", [field.name for field in fields(Settings) if variable(field.name) in PAGE])
def test_help_gives_the_range_of_each_setting_that_the_page_names(name: str) -> None:
    assert variable(name) in RANGES


@pytest.mark.parametrize("name", [PROFILE, SEED, *OTHERS])
def test_settings_page_lists_non_numeric_variables_with_default_and_choices(name: str) -> None:
    assert len(ROWS[name]) == 3
    assert all(ROWS[name])


def test_settings_page_names_no_unknown_variable() -> None:
    assert "RAFT_HEARTBEAT_MS" in PAGE
    assert set(re.findall(r"\bRAFT_\w+[A-Z]", PAGE)) <= known_variables()
