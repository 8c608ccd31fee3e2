"""The page of settings (`docs/settings.md`) gives the values and the ranges that the code has."""

import re
from dataclasses import fields
from typing import Final

import pytest

from actors.settings import CLUSTER, OTHERS, PROFILE, SEED, SIMULATOR, Settings, described, known_variables, variable
from server.process import SETTINGS
from tests.documents import DOCS

PAGE: Final = (DOCS / "settings.md").read_text(encoding="utf-8")
ROWS: Final = {
    re.split(r"[` ]", cells[0])[1]: cells[1:]
    for line in PAGE.splitlines()
    if line.startswith("| `")
    for cells in [[cell.strip() for cell in line.strip("|").split(" | ")]]
}
RANGES: Final = {
    name: f"{int(least):,} to {int(most):,}"
    for name, least, most in re.findall(r"^ +(RAFT_\w+) .*\(from (\d+) to (\d+)\)$", described(), re.MULTILINE)
}


@pytest.mark.parametrize("name", [field.name for field in fields(Settings) if variable(field.name) in ROWS])
def test_settings_page_gives_the_values_and_range_of_each_listed_setting(name: str) -> None:
    values = [f"{getattr(settings, name):,}" for settings in (SIMULATOR, CLUSTER, SETTINGS)]
    *described_as, meaning = ROWS[variable(name)]
    assert described_as == [*values, RANGES[variable(name)]]
    assert meaning


@pytest.mark.parametrize("name", [PROFILE, SEED, *OTHERS])
def test_settings_page_lists_non_numeric_variables_with_default_and_choices(name: str) -> None:
    assert len(ROWS[name]) == 3
    assert all(ROWS[name])


def test_settings_page_names_no_unknown_variable() -> None:
    assert "RAFT_HEARTBEAT_MS" in ROWS
    assert set(re.findall(r"\bRAFT_\w+[A-Z]", PAGE)) <= known_variables()
