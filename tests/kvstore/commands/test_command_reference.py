"""The reference pages for clients agree with the code."""

from messages.kvstore.call import OLD_MAX_S
from tests.documents import DOCS
from tools import command_reference


def test_the_command_reference_is_up_to_date() -> None:
    """If not, regenerate it: `python -m tools.command_reference > docs/commands.md`."""
    assert (DOCS / "commands.md").read_text(encoding="utf-8") == command_reference.text()


def test_the_client_guide_states_the_staleness_bound() -> None:
    assert f"more than {OLD_MAX_S:.0f} seconds ago" in (DOCS / "clients.md").read_text(encoding="utf-8")
