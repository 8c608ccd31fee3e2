"""Divergence excerpts stay readable, however long the messages are."""

import pytest

from audit.rules.excerpts import differing, shortened

LONG = "x" * 50_000


def test_error_message_excerpt_of_a_short_text_is_the_whole_text() -> None:
    assert differing("tells b", "tells c") == ("tells b", "tells c")
    assert shortened("tells b") == "tells b"


@pytest.mark.parametrize("before", [0, 30, 100, 390, 700, 40_000])
def test_error_message_excerpts_of_long_texts_show_the_start_and_the_first_difference(before: int) -> None:
    common = f"log_store tells {LONG[:before]}"
    expected, got = differing(f"{common}THIS{LONG}", f"{common}THAT{LONG}")
    assert expected.startswith("log_store tells ")
    assert ("THIS" in expected, "THAT" in got) == (True, True)
    assert max(len(expected), len(got)) < 600


def test_error_message_excerpt_shows_where_one_text_extends_the_other() -> None:
    expected, got = differing(f"{LONG}, and more", LONG)
    assert expected.endswith(", and more")
    assert got.endswith("xxx")
    assert len(expected) < 600


def test_error_message_excerpt_of_a_single_long_text_is_its_beginning() -> None:
    assert shortened(LONG) == f"{LONG[:400]} ..."
