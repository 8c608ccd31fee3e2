"""Decoding of text files, terminal output and JSON output."""

import io
import json
import os
import sys

import pytest

from util.json_output import to_json
from util.terminal import as_text, show_any_character
from util.text_files import text_of, unmarked

NAME = os.fsdecode(b"caf\xe9.json")
"""A file name that is not valid UTF-8."""


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-32"])
def test_text_is_decoded_by_its_byte_order_mark(encoding) -> None:
    assert text_of("café".encode(encoding)) == "café"


def test_bytes_without_a_byte_order_mark_are_unchanged() -> None:
    assert unmarked(b"caf\xe9") == b"caf\xe9"


def test_terminal_output_escapes_unencodable_characters(monkeypatch) -> None:
    shown = io.BytesIO()
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(shown, encoding="ascii", write_through=True))
    show_any_character()
    sys.stdout.write(f"fermé {NAME}")
    assert shown.getvalue() == rb"ferm\xe9 caf\udce9.json"


def test_control_characters_in_user_text_are_escaped() -> None:
    assert as_text("a\tb\né\x1b[2J\r\u202e") == "a\tb\né\\x1b[2J\\r\\u202e"


def test_json_output_preserves_a_non_utf_8_file_name() -> None:
    for indent in (None, 2):
        assert json.loads(to_json({"name": NAME}, indent=indent)) == {"name": NAME}
