"""The manual for clients says what the code says."""

from tests.documents import DOCS
from tools import command_reference


def test_the_page_for_clients_is_what_the_code_says() -> None:
    """If not, make it anew: `python -m tools.command_reference > docs/clients.md`."""
    assert (DOCS / "clients.md").read_text(encoding="utf-8") == command_reference.text()
