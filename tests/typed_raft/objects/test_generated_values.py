"""Generated types and values come back with the same type and meaning, or are refused."""

import sys
from collections import Counter, OrderedDict, defaultdict
from collections.abc import Sequence
from decimal import Decimal
from enum import Enum
from typing import Any, get_origin

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from tests.sizes import sized
from tests.typed_raft.objects.generated_types import KEYS, LEAVES, TYPES, exactly
from typed_raft import Map, RemoteError, Replicated, command, query

pytestmark = pytest.mark.sweep
generated = settings(max_examples=sized(500), deadline=None, suppress_health_check=list(HealthCheck))


class CarrierError(Exception):
    pass


def holder_of(annotation, key=str):
    """Return an object whose commands store, return and raise the values in `inbox`, which never passed as JSON."""
    inbox = []

    class Holder(Replicated):
        plain: list[annotation] = []  # noqa: RUF012  # every object gets a copy
        rows: Map[key, annotation]

        @command
        def store(self, at: key) -> None:
            self.plain = [inbox[0]]
            self.rows[at] = inbox[0]

        @query
        def take(self, value: annotation) -> None:
            inbox.append(value)

        @query
        def give(self) -> annotation:
            return inbox[0]

        @query
        def fail(self) -> None:
            error = CarrierError(inbox[0])
            error.value = inbox[0]
            raise error

    return Holder.local(), inbox


def make_importable(value, patch):
    """Put the generated classes of a value into their modules, where the caller of a method looks for them."""
    if isinstance(value, dict):
        value = list(value.values())
    if type(value) in {list, tuple}:
        for each in value:
            make_importable(each, patch)
    elif type(value).__name__[1:].isdigit():
        patch.setattr(sys.modules[type(value).__module__], type(value).__name__, type(value), raising=False)


@generated
@given(TYPES, st.sampled_from(KEYS), st.data())
def test_value_comes_back_the_same_as_a_field_an_argument_a_result_and_in_an_exception(typed, key_type, data):
    value, key = data.draw(typed.values), data.draw(key_type.values)
    holder, inbox = holder_of(typed.annotation, key_type.annotation)
    inbox.append(value)
    holder.store(key)
    holder.take(value)
    with pytest.MonkeyPatch.context() as patch, pytest.raises(CarrierError) as raised:  # noqa: PT012  # one call
        make_importable(value, patch)
        holder.fail()
    assert not isinstance(raised.value, RemoteError)
    copies = holder.plain[0], holder.rows[key], inbox[1], holder.give(), raised.value.args[0], raised.value.value
    assert [exactly(each) for each in copies] == [exactly(value)] * 6
    assert exactly(list(holder.rows)) == exactly([key])


_ANY_VALUE = st.recursive(
    st.one_of(each.values for each in LEAVES) | st.floats() | st.none(),
    lambda inner: st.one_of(
        st.lists(inner, max_size=2),
        st.lists(inner, max_size=2).map(tuple),
        st.dictionaries(st.text(max_size=1) | st.integers(0, 1), inner, max_size=2).flatmap(
            lambda made: st.sampled_from([made, Counter(made), OrderedDict(made), defaultdict(int, made)])
        ),
    ),
    max_leaves=3,
)
_LOOSE = [Any, object, list[Any], Sequence[Any], dict[str, Any], *(each.annotation for each in LEAVES)]


@generated
@given(st.sampled_from(_LOOSE), _ANY_VALUE)
@example(str, Decimal("1.50"))
@example(Decimal, "1.50")
def test_any_value_under_any_annotation_comes_back_equal_with_the_declared_type_or_is_refused(annotation, value):
    holder, inbox = holder_of(annotation)
    inbox.append(value)
    try:
        holder.store("key")
    except TypeError:
        assert (holder.plain, len(holder.rows)) == ([], 0)
    else:
        declared = {Sequence: list}.get(origin := get_origin(annotation) or annotation, origin)
        is_converted = declared not in {Any, object} and isinstance(declared, type) and type(value) is not declared
        expected = declared(value) if is_converted else value
        assert exactly(holder.rows["key"]) == exactly(expected)
        if {declared, type(value)} == {str, Decimal}:
            assert str(expected) == str(value)
        elif not isinstance(expected, Enum):
            assert expected == (list(value) if declared is list else getattr(value, "value", value))
