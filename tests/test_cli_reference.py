"""The reference of the command line agrees with the parsers, which state every default and exit code."""

import pytest

from tests.documents import DOCS
from tools import cli_reference


def test_reference_is_up_to_date():
    """If not, regenerate it: `python -m tools.cli_reference > docs/cli.md`."""
    assert (DOCS / "cli.md").read_text(encoding="utf-8") == cli_reference.text()


@pytest.mark.parametrize("name", cli_reference.NAMES)
def test_help_states_the_exit_codes(name):
    assert "exit code" in " ".join(cli_reference.parser_of(name).format_help().lower().split())


@pytest.mark.parametrize("name", cli_reference.NAMES)
def test_help_of_an_option_with_a_default_states_it(name):
    options = [each for each in cli_reference.parser_of(name)._actions if each.nargs != 0 and each.default]
    assert [each.dest for each in options if "default" not in each.help] == []
