"""Any datagram as one line of JSON."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trail.network.display import as_json


def shown(payload):
    raw = bytes(as_json(payload))
    assert b"\n" not in raw
    assert b"\r" not in raw
    return json.loads(raw)


def test_network_trail_keeps_a_json_datagram_verbatim_except_for_line_ends():
    written = b'{"type": "vote",\r\n "term": 12345678901234567890123, "of": 1.10}'
    assert bytes(as_json(written)) == written.replace(b"\r\n", b"  ")


@pytest.mark.parametrize(
    ("payload", "says"),
    [
        (b"hello", "hello"),
        (b'{"type": ', '{"type": '),
        (b'{"term": NaN}', '{"term": NaN}'),
        (b"\xff\x00", {"base64": "/wA="}),
        (b"", ""),
        (b"[" * 3000, "[" * 200 + "… (3000 characters)"),
    ],
)
def test_network_trail_shows_non_json_datagram_as_text_or_base64(payload, says):
    assert shown(payload) == says


def test_network_trail_truncates_long_strings_in_a_long_datagram():
    entries = [{"term": number, "value": "x" * 1000} for number in range(10)]
    said = shown(json.dumps({"type": "append", "entries": entries}).encode())
    assert said["type"] == "append"
    assert [entry["term"] for entry in said["entries"]] == list(range(10))
    assert {entry["value"] for entry in said["entries"]} == {"x" * 200 + "… (1000 characters)"}


@given(st.binary(max_size=60) | st.text(max_size=5000).map(lambda text: text.encode(errors="surrogatepass")))
def test_network_trail_shows_any_datagram_as_one_json_line(payload):
    shown(payload)
