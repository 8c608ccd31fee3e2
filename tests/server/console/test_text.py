"""The escapes with which the console shows stored bytes."""

from hypothesis import given, settings
from hypothesis import strategies as st

from server.console.text import shown_on_one_line, unescaped
from tests.sizes import sized
from util.latin1 import from_text

PIECES = (
    st.binary(max_size=3) | st.text(max_size=2).map(str.encode) | st.sampled_from([b"\\", b"xff", b"n", b"\xc2\x85"])
)


@settings(max_examples=sized(1000))
@given(st.lists(PIECES, max_size=8).map(b"".join))
def test_shown_name_stands_for_exactly_its_bytes(name) -> None:
    stored = name.decode("latin-1")
    assert unescaped(from_text(shown_on_one_line(stored, 300))) == stored


def test_escapes_are_those_of_redis_cli_and_utf_8_stays_readable() -> None:
    assert shown_on_one_line("\\\n\r\t\a\b\0\xff\xc3\xa9", 300) == r"\\\n\r\t\a\b\x00\xffé"
    assert unescaped(r"App\Models\x4") == r"App\Models\x4"
