"""The JSON Lines format: what `export` writes is read back, also after an editor has saved it."""

import io

import pytest
from hypothesis import given, settings

from kvstore.rdb.model import Key, Library, Value
from tests.kvstore.rdb.parsing import listed
from tests.kvstore.rdb.strategies import KEYS
from tests.sizes import sized
from typed_raft.import_export.errors import InputError
from typed_raft.import_export.input_file import InputFile
from typed_raft.import_export.jsonl import encode_lines
from typed_raft.import_export.seen_keys import SeenKeys

TEXT = '{"key":"é","value":"a\u2028b"}\n{"db":1,"key":"h","type":"hash","value":{"n":7}}\n'


def read(data: bytes) -> list[Key | Library]:
    found = InputFile(io.BytesIO(data), "file").contents()
    return [each._replace(value=listed(each.value)) if isinstance(each, Key) else each for each in found]


@settings(max_examples=sized(200), deadline=None)
@given(KEYS)
def test_jsonl_round_trip_preserves_keys_and_libraries(keys):
    contents = [Library("#!lua name=a\n"), *keys]
    assert read(b"".join(encode_lines(contents))) == contents


def test_large_value_takes_several_jsonl_lines_and_must_be_complete():
    key = Key(0, "k", 5, Value("list", [(str(number),) for number in range(4001)]))
    lines = list(encode_lines([key]))
    assert (len(lines), read(b"".join(lines))) == (3, [key])
    with pytest.raises(InputError, match='line 2: "more" announces another line'):
        read(b"".join(lines[:2]))


@pytest.mark.parametrize(
    "data",
    [
        *(TEXT.encode(encoding) for encoding in ("utf-8", "utf-8-sig")),
        *(TEXT.replace("\n", end).encode() for end in ("\r\n", "\r", " \n\n\t")),
        TEXT.rstrip().encode(),
        *(TEXT.replace('"db":1', f'"db":{number}').encode() for number in ("1.0", '"1"')),
    ],
)
def test_jsonl_is_read_as_editors_save_it(data):
    assert read(data) == [
        Key(0, "\xc3\xa9", None, Value("string", [("a\xe2\x80\xa8b",)])),
        Key(1, "h", None, Value("hash", [("n", "7")])),
    ]


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_jsonl_in_a_wider_encoding_is_refused_with_the_encoding_to_use(encoding):
    with pytest.raises(InputError, match="line 1: the text is not valid UTF-8"):
        read(f"\ufeff{TEXT}".encode(encoding))


@pytest.mark.parametrize(
    ("line", "message"),
    [
        (b'{"key":"\xe9","value":""}', "not valid UTF-8"),
        (b'{"key":"b",', "each line must be one JSON object"),
        (b'{"key":"a","value":""}', 'key "a" occurs twice'),
        (b'{"key":"b","value":"1","value":"2"}', 'the name "value" occurs twice'),
        (b'{"key":"b","type":"hash","value":{"\xc3\xa4":"1","\\u00e4":"2"}}', 'the name "ä" occurs twice'),
        (b'{"key":"b","type":"zset","value":{"m":1,"m":2}}', 'the name "m" occurs twice'),
        (b'{"key":"b","type":"hash","value":[["f","1"],[{"base64":"Zg=="},"2"]]}', "a name occurs twice"),
        (b'{"key":"b","type":"hash","value":{"f":"1"},"fields_expire_at_ms":{"g":1}}', 'field "g" has an expiry'),
        (b'{"value":""}', '"key" is missing'),
        (b'{"key":"b","value":"","ttl":1}', "unknown field `ttl`"),
        (b'{"key":"b","value":["x"]}', 'invalid "value" for the type string'),
        (b'{"key":"b","value":{"x":"1"}}', 'other values need a "type"'),
        (b'{"key":"b","type":"zset","value":{"m":"nan"}}', "NaN"),
        (b'{"key":"b","type":"stream","value":[{"id":"0-0","fields":["f","v"]}]}', "needs a higher ID"),
    ],
)
def test_invalid_jsonl_is_reported_with_its_line_number(line, message):
    with pytest.raises(InputError, match=f"^file, line 3: .*{message}"):
        read(b'{"key":"a","value":""}\n\n' + line)


@pytest.mark.parametrize(
    ("data", "message"), [(b"\x1f\x8b", "compressed"), (b"typed-raft backup 1", "restore"), (b"x", "neither")]
)
def test_import_identifies_a_file_of_another_format_in_its_error(data, message):
    with pytest.raises(InputError, match=message):
        read(data)


@pytest.mark.parametrize("type_", [b"hash", b"zset"])
def test_name_that_a_later_line_of_its_key_repeats_is_an_error(type_):
    start = b'{"key":"a","type":"%b",' % type_
    with pytest.raises(InputError, match='line 2: the name "f" occurs twice'):
        read(start + b'"value":{"f":1},"more":true}\n' + start + b'"value":{"g":1,"f":2,"e":3}}')


def test_repeats_are_searched_once_per_line_and_only_until_a_pass_is_complete(monkeypatch):
    searches, add_all = [], SeenKeys.add_all
    monkeypatch.setattr(SeenKeys, "add_all", lambda self, names: searches.append(1) or add_all(self, names))
    key = Key(0, "k", None, Value("hash", [(str(number), "v") for number in range(4001)]))
    source = InputFile(io.BytesIO(b"".join(encode_lines([key]))), "file")
    next(source.contents())
    for expected in (4, 0):  # the key, and its three lines
        searches.clear()
        assert [listed(each.value) for each in source.contents()] == [key.value]
        assert len(searches) == expected
