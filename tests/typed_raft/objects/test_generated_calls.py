"""Generated calls give the same results on a plain Python object, on `local()` and on a node."""

import copy
from datetime import datetime
from decimal import Decimal

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

import typed_raft
from tests.sizes import sized
from tests.typed_raft.objects.classes import Card, Cash, Order, Shop
from tests.typed_raft.objects.generated_types import ZONES, exactly
from typed_raft.objects.replicated import Method

pytestmark = [pytest.mark.processes, pytest.mark.sweep]


class PlainShop:
    """The methods of `Shop` on ordinary attributes."""

    def __init__(self):
        self.delete_object()

    def delete_object(self):
        self.orders, self.log, self.revenue = {}, [], Decimal(0)


for _name, _method in vars(Shop).items():
    if isinstance(_method, Method):
        setattr(PlainShop, _name, _method.function)

_NUMBERS = st.integers(0, 3)
_AMOUNTS = st.decimals(-5, 50, places=2)
_ORDERS = st.builds(
    Order,
    st.datetimes(datetime(2020, 1, 1), datetime(2030, 1, 1), timezones=ZONES),  # noqa: DTZ001  # only bounds
    st.lists(st.text(max_size=2), max_size=2),
    st.none(),
)
_CALLS = st.one_of(
    st.tuples(st.just("place"), _NUMBERS, _ORDERS),
    st.tuples(st.just("add_item"), _NUMBERS, st.text(max_size=2)),
    st.tuples(st.just("pay"), _NUMBERS, st.builds(Cash, _AMOUNTS) | st.builds(Card, _AMOUNTS)),
    st.tuples(st.just("move"), _NUMBERS, _NUMBERS),
    st.tuples(st.just("postpone_all"), _NUMBERS),
    st.tuples(st.just("restart"), _NUMBERS, _ORDERS),
    st.tuples(st.sampled_from(["drop_paid", "summary", "close", "delete_object"])),
)


def outcome(shop, name, arguments):
    try:
        return exactly(getattr(shop, name)(*copy.deepcopy(arguments)))
    except Exception as error:  # noqa: BLE001  # compared with the model's
        return type(error), exactly(error.args), exactly(getattr(error, "missing", None))


def state_of(shop):
    return exactly((sorted(dict(shop.orders).items()), shop.log, shop.revenue))


@settings(max_examples=sized(100), deadline=None, suppress_health_check=list(HealthCheck))
@given(st.lists(_CALLS, min_size=5, max_size=25))
def test_calls_give_the_same_results_on_a_plain_object_in_memory_and_on_a_node(cluster, calls):
    with typed_raft.connect(cluster.addresses) as store:
        plain, others = PlainShop(), (Shop.local(), Shop.open(store, "generated"))
        others[1].delete_object()
        watches, summary = [each.summary.watch() for each in others], None
        for name, *arguments in calls:
            before = copy.deepcopy(plain)
            expected = outcome(plain, name, arguments)
            plain = before if issubclass(expected[0], Exception) else plain
            assert [outcome(each, name, arguments) for each in others] == [expected] * 2
            if plain.summary() != summary:
                summary = plain.summary()
                assert [exactly(each.next(timeout_s=60)) for each in watches] == [exactly(summary)] * 2
        assert [state_of(each) for each in others] == [state_of(plain)] * 2
