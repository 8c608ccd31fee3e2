"""Decoding of text files, terminal output and JSON output."""

import io
import json
import os
import sys

import pytest

from util.json_output import to_json
from util.latin1 import from_text, to_text
from util.terminal import as_text, escaping_output, show_any_character
from util.text_files import text_of, unmarked

NAME = os.fsdecode(b"caf\xe9.json")
"""A file name that is not valid UTF-8."""


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_text_may_have_a_byte_order_mark(encoding) -> None:
    assert (text_of("café".encode(encoding)), unmarked("café".encode(encoding))) == ("café", "café".encode())


@pytest.mark.parametrize("read", [text_of, unmarked])
@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_text_in_a_wider_encoding_is_refused(read, encoding) -> None:
    with pytest.raises(UnicodeError, match=r"(?i)utf-8"):
        read("\ufeffcafe".encode(encoding))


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


@pytest.mark.parametrize(("encoding", "shown"), [("utf-8", "é🔑"), ("latin-1", "é\\ud83d"), ("ascii", "\\u00e9")])
def test_escaped_output_keeps_accents_and_valid_json(monkeypatch, encoding, shown) -> None:
    text, written = "é🔑\x9b\u202e\\\x7f", io.BytesIO()
    monkeypatch.setattr(sys, "stdout", io.TextIOWrapper(written, encoding=encoding, write_through=True))
    with escaping_output():
        sys.stdout.writelines([json.dumps(text, ensure_ascii=False)])
    output = written.getvalue().decode(encoding)
    assert (output.isprintable(), shown in output, json.loads(output)) == (True, True, text)


def test_text_and_bytes_convert_without_an_error() -> None:
    assert to_text(from_text("wpłata 🔑")) == "wpłata 🔑"
    assert (from_text(NAME), to_text("caf\xe9")) == ("caf\xe9.json", "caf\ufffd")
    assert (from_text("\ud800"), to_text("ł")) == ("\\ud800", "\\u0142")


def test_json_output_preserves_a_non_utf_8_file_name() -> None:
    for indent in (None, 2):
        assert json.loads(to_json({"name": NAME}, indent=indent)) == {"name": NAME}
