"""Keys among the records of a backup are counted as DBSIZE counts them."""

from server.backup.key_count import KeyCounter

ROWS = [
    (b"g/2", b"1"),
    (b"k/0.0/user", b"h5::5.0"),
    (b"k/0.0/a/b", b"s1::x"),
    (b"k/2.0/gone", b"s2::x"),
    (b"k/2.1/there", b"s7::x"),
    (b"k/3.0/gone", b"s2::x"),
    (b"m/0.0/5.0/name", b"Ann"),
    (b"l/e0e1", b"r17:return 1"),
    (b"t/0000000000000001", b"1"),
    (b"g/3", b"2"),
]


def test_backup_key_count_excludes_hash_fields_scripts_and_flushed_keys() -> None:
    for rows in (ROWS, ROWS[::-1]):
        keys = KeyCounter()
        assert (list(keys.among(rows)), keys.count) == (rows, 3)
    assert [str(KeyCounter()), str(keys)] == ["0 keys", "3 keys"]
