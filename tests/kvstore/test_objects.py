"""The rule that assigns keys to replicated objects."""

import pytest

from protocol.objects import object_of


@pytest.mark.parametrize(
    ("key", "owner"),
    [
        ("object:Bank:main", "object:Bank:main"),
        ("object:Bank:a:b/balances", "object:Bank:a:b"),
        ("object:Bank:main/balances/more", "object:Bank:main"),
        ("object:Bank:/balances", None),
        ("object:Bank", None),
        ("my:object:Bank:main", None),
    ],
)
def test_key_belongs_to_the_object_that_its_text_before_the_first_slash_names(key, owner):
    assert object_of(key) == owner
