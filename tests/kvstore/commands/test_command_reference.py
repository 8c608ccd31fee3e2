"""The reference pages for clients agree with the code."""

from kvstore.keyspace.records import KEY_BYTES_MAX, VALUE_BYTES_MAX
from messages.kvstore.call import OLD_MAX_S
from messages.kvstore.sizes import PART_BYTES_MAX
from protocol.resp.constants import DATABASES
from protocol.resp.parser import Limits
from tests.documents import DOCS
from tools import command_reference


def test_the_command_reference_is_up_to_date() -> None:
    """If not, regenerate it: `python -m tools.command_reference > docs/commands.md`."""
    assert (DOCS / "commands.md").read_text(encoding="utf-8") == command_reference.text()


def test_the_client_guide_states_the_staleness_bound() -> None:
    assert f"more than {OLD_MAX_S:.0f} seconds ago" in (DOCS / "clients.md").read_text(encoding="utf-8")


def test_the_short_page_of_differences_gives_the_limits_of_the_code() -> None:
    table = (DOCS / "differences.md").read_text(encoding="utf-8").partition("|---|---|\n")[2]
    assert [row.split(" | ")[1].removesuffix(" |") for row in table.splitlines()[:5]] == [
        f"{KEY_BYTES_MAX / 2**10:g} KiB",
        f"{VALUE_BYTES_MAX / 2**20:g} MiB",
        f"{Limits().request_bytes_max / 2**20:g} MiB",
        f"{PART_BYTES_MAX / 10**6:g} MB",
        str(DATABASES),
    ]
