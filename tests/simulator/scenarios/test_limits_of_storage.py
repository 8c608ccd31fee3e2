"""Validation of disk damage events and of repeated requests."""

import msgspec
import pytest

from simulator.scenarios.config import Config
from simulator.scenarios.limits import virtual_only
from simulator.scenarios.loading import ConfigError, parse

DAMAGES = ("disk_flip", "disk_misdirect")


def config_of(fields: str, *, durable: bool = True) -> Config:
    beside = '"lifetime": 30, "replicas": 5, "requests": 500'
    return parse(f'{{{beside}, "durable": {str(durable).lower()}, {fields}}}'.encode(), "x.json").config


def damaged(kind: str, parameters: str = "") -> str:
    return f'"extra_events": [{{"type": "{kind}", "time": 1{parameters}}}]'


def complaint(fields: str, *, durable: bool = True) -> str:
    with pytest.raises(ConfigError) as raised:
        config_of(fields, durable=durable)
    return str(raised.value)


@pytest.mark.parametrize("kind", DAMAGES)
def test_simulated_disk_damage_defaults_to_any_row_of_the_leader(kind: str) -> None:
    (event,) = config_of(damaged(kind)).all_events
    assert (getattr(event, "replica", None), getattr(event, "row", None)) == ("leader", "any")


@pytest.mark.parametrize("row", ["any", "state", "entry", "record"])
@pytest.mark.parametrize("kind", DAMAGES)
def test_simulated_disk_damage_row_type_round_trips_through_json(kind: str, row: str) -> None:
    config = config_of(damaged(kind, f', "replica": "0004", "row": "{row}"'))
    again = parse(msgspec.json.encode(config), "x.json").config
    assert again == config


@pytest.mark.parametrize("kind", DAMAGES)
def test_simulated_disk_damage_with_an_unknown_row_or_replica_is_a_one_line_error(kind: str) -> None:
    assert complaint(damaged(kind, ', "row": "log"')) == (
        "x.json: `extra_events[0].row` is 'log'; it must be any, state, entry or record."
    )
    assert complaint(damaged(kind, ', "replica": "0005"')) == (
        "x.json: `extra_events[0].replica` is '0005'; it must be leader, follower, random, or an ID from 0000 to 0004."
    )


@pytest.mark.parametrize("kind", DAMAGES)
def test_scenario_with_disk_damage_requires_durable_replicas(kind: str) -> None:
    assert complaint(damaged(kind), durable=False) == (
        f"x.json: `extra_events[0]` is {kind}, which requires `durable` replicas."
    )


@pytest.mark.parametrize("kind", DAMAGES)
def test_simulated_disk_damage_requires_virtual_time(kind: str) -> None:
    assert virtual_only(config_of(damaged(kind))) == f"`extra_events[0]` is {kind}"


@pytest.mark.parametrize("repeats", ["0", "100", "12.5"])
def test_scenario_accepts_any_percentage_of_repeated_requests(repeats: str) -> None:
    assert config_of(f'"repeats": {repeats}').repeats == float(repeats)


@pytest.mark.parametrize(("repeats", "shown"), [("-1", "-1"), ("101", "101")])
def test_scenario_rejects_a_percentage_of_repeated_requests_outside_0_to_100(repeats: str, shown: str) -> None:
    assert complaint(f'"repeats": {repeats}') == f"x.json: `repeats` is {shown}; it must be from 0 to 100."


def test_repeated_requests_are_off_by_default_in_a_scenario_and_need_no_virtual_time() -> None:
    assert config_of('"mix": 0.5').repeats == 0
    assert virtual_only(config_of('"repeats": 50')) is None
