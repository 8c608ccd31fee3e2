"""Validation of extra events, the replicas' environment, and virtual machine settings."""

import pytest

from simulator.scenarios.config import Config, Virtual
from simulator.scenarios.events import KillLeader, PartStar
from simulator.scenarios.limits import virtual_only
from simulator.scenarios.loading import ConfigError, parse

GOOD = '"lifetime": 30, "replicas": 5, "requests": 500'


def config_of(fields: str) -> Config:
    return parse(f"{{{GOOD}, {fields}}}".encode(), "x.json").config


def with_event(kind: str, parameters: str) -> str:
    return f'"extra_events": [{{"type": "{kind}", "time": 1, {parameters}}}]'


@pytest.mark.parametrize(
    ("kind", "parameters", "sentence"),
    [
        (
            "part_star",
            '"replica": "0005"',
            "replica` is '0005'; it must be leader, follower, random, or an ID from 0000 to 0004.",
        ),
        (
            "restart",
            '"replica": "all"',
            "replica` is 'all'; it must be leader, follower, random, or an ID from 0000 to 0004.",
        ),
        ("restart", '"after_s": -1', "after_s` is -1; it must be from 0 to 600."),
        ("restart", '"after_s": 601', "after_s` is 601; it must be from 0 to 600."),
        ("cut_link", '"a": "0009"', "a` is '0009'; it must be leader, follower, random, or an ID from 0000 to 0004."),
        ("cut_link", '"b": ""', "b` is ''; it must be leader, follower, random, or an ID from 0000 to 0004."),
        (
            "cut_link",
            '"a": "0001", "b": "0001"',
            "b` is '0001', and so is `extra_events[0].a`; they must be different replicas.",
        ),
        ("cut_link", '"both": 1', "both` must be true or false, not a whole number."),
        ("flood", '"requests": 0', "requests` is 0; it must be from 1 to 10,000."),
        ("flood", '"requests": 10001', "requests` is 10,001; it must be from 1 to 10,000."),
        ("flood", '"requests": 1.5', "requests` must be a whole number, not one with a fraction."),
        ("slow", '"rate": 1.1', "rate` is 1.1; it must be from 0 to 1."),
        ("slow", '"max_ms": 60001', "max_ms` is 60001; it must be from 0 to 60,000."),
        (
            "slow",
            '"actor": "disk"',
            "actor` is 'disk'; it must be any, consensus, election_timer, log_store, replicator, socket_reader or "
            "state_machine.",
        ),
        ("unseat", '"way": "kill"', "way` is 'kill'; it must be split, hard, oneway or pause."),
        ("unseat", '"after_ms": -1', "after_ms` is -1; it must be from 0 to 60,000."),
        ("unseat", '"lasts_ms": 60001', "lasts_ms` is 60001; it must be from 0 to 60,000."),
        ("unseat", '"times": 1001', "times` is 1,001; it must be from 0 to 1,000."),
        ("unseat", '"flood": 10001', "flood` is 10,001; it must be from 0 to 10,000."),
        ("late_timers", '"max_ms": -1', "max_ms` is -1; it must be from 0 to 60,000."),
        ("late_timers", '"rate": 1', "rate` is not a parameter of this event."),
        ("buffers", '"datagrams": 100001', "datagrams` is 100,001; it must be from 0 to 100,000."),
        ("buffers", '"datagrams": -1', "datagrams` is -1; it must be from 0 to 100,000."),
        ("disk_flip", '"row": "log"', "row` is 'log'; it must be any, state, entry or record."),
        (
            "disk_misdirect",
            '"replica": "0005"',
            "replica` is '0005'; it must be leader, follower, random, or an ID from 0000 to 0004.",
        ),
        (
            "hand_over",
            '"replica": "0005"',
            "replica` is '0005'; it must be leader, follower, random, or an ID from 0000 to 0004.",
        ),
        ("delay", '"tail": "long"', "tail` must be true or false, not a string."),
    ],
)
def test_bad_event_parameter_in_a_scenario_is_a_one_line_error(kind: str, parameters: str, sentence: str) -> None:
    with pytest.raises(ConfigError) as raised:
        config_of(with_event(kind, parameters))
    assert str(raised.value) == f"x.json: `extra_events[0].{sentence}"


@pytest.mark.parametrize("kind", ["wipe", "disk_full", "disk_error", "disk_hang", "disk_flip", "disk_misdirect"])
def test_disk_fault_in_a_scenario_requires_durable_replicas(kind: str) -> None:
    event = with_event(kind, '"replica": "random"')
    with pytest.raises(ConfigError) as raised:
        config_of(event)
    assert str(raised.value) == f"x.json: `extra_events[0]` is {kind}, which requires `durable` replicas."
    assert len(config_of(f'{event}, "durable": true').all_events) == 1


@pytest.mark.parametrize("cluster", ['"founders": 3, "redis": {}', '"redis": {"streams": 50}'])
def test_scenario_cannot_combine_disk_wipes_with_membership_changes_or_streams(cluster: str) -> None:
    event = with_event("wipe", '"replica": "random"')
    with pytest.raises(ConfigError, match="cannot be combined with wipe events"):
        config_of(f'{event}, "durable": true, {cluster}')


def test_old_cluster_cannot_have_a_workload_that_needs_a_newer_data_version() -> None:
    with pytest.raises(ConfigError, match=r"`redis\.streams` cannot be combined with `redis\.old_cluster`"):
        config_of('"durable": true, "redis": {"streams": 50, "old_cluster": true}')


@pytest.mark.parametrize("ends", ['"a": "leader", "b": "leader"', '"a": "random", "b": "random"', '"a": "0001"'])
def test_scenario_may_name_the_same_role_for_both_ends_of_a_cut_link(ends: str) -> None:
    assert len(config_of(with_event("cut_link", ends)).all_events) == 1


@pytest.mark.parametrize(
    ("fields", "sentence"),
    [
        ('"environment": []', "`environment` must be an object, not a list."),
        ('"environment": {"": "x"}', "`environment` names '', which is not a valid variable name."),
        ('"environment": {"A=B": "x"}', "`environment` names 'A=B', which is not a valid variable name."),
        (
            '"environment": {"A\\u0000": ""}',
            "`environment` names 'A\\x00', which is not a valid variable name.",
        ),
        (
            '"environment": {"A": "b\\u0000"}',
            "`environment` gives A a value with a NUL character, which is not allowed.",
        ),
        (
            '"environment": {"RAFT_TRAIL": "/x"}',
            "`environment` names RAFT_TRAIL; set the trail directory on the command line instead.",
        ),
        ('"repeats": 101', "`repeats` is 101; it must be from 0 to 100."),
        ('"repeats": -1', "`repeats` is -1; it must be from 0 to 100."),
        ('"repeats": true', "`repeats` must be a number, not true or false."),
        ('"virtual": []', "`virtual` must be an object, not a list."),
        ('"virtual": {"latency": 1}', "`virtual.latency` is not a field of `virtual`."),
        ('"virtual": {"latency_ms": 1}', "`virtual.latency_ms` must be a list, not a whole number."),
        ('"virtual": {"latency_ms": [1]}', "`virtual.latency_ms` must be a list of length 2."),
        ('"virtual": {"latency_ms": [2, 1]}', "`virtual.latency_ms` is 2, 1; the second must not be below the first."),
        ('"virtual": {"latency_ms": [-1, 1]}', "`virtual.latency_ms` is -1; it must be from 0 to 60,000."),
        ('"virtual": {"latency_ms": [1, 60001]}', "`virtual.latency_ms` is 60001; it must be from 0 to 60,000."),
        ('"virtual": {"haste": 1}', "`virtual.haste` is 1; it must be from 0 to 0.99."),
        ('"virtual": {"haste": -0.5}', "`virtual.haste` is -0.5; it must be from 0 to 0.99."),
        ('"virtual": {"date_back_s": -1}', "`virtual.date_back_s` is -1; it must be from 0 to 1,000,000,000."),
        ('"virtual": {"clocks": "late"}', "`virtual.clocks` is 'late'; it must be exact, random, extreme or drifting."),
        ('"virtual": {"storage": "disk"}', "`virtual.storage` is 'disk'; it must be memory or synced."),
        (
            '"late_start": {"replica": "0000", "delay": 1, "x": 1}',
            "`late_start.x` is not a field of `late_start`.",
        ),
    ],
)
def test_bad_field_in_a_scenario_file_is_a_one_line_error(fields: str, sentence: str) -> None:
    with pytest.raises(ConfigError) as raised:
        config_of(fields)
    assert str(raised.value) == f"x.json: {sentence}"


def test_environment_variable_in_a_scenario_must_be_a_string() -> None:
    with pytest.raises(ConfigError, match=r"must be a string, not a whole number\.$"):
        config_of('"environment": {"RAFT_THRIFTY": 0}')


def test_scenario_configuration_defaults_to_standard_machines_and_no_environment() -> None:
    config = config_of('"mix": 0.5')
    assert (config.environment, config.virtual) == ({}, Virtual())
    assert (config.virtual.latency_ms, config.virtual.haste) == ((0.05, 0.25), 0.0)
    assert (config.virtual.clocks, config.virtual.storage) == ("random", "memory")


def test_scenario_configuration_accepts_values_at_their_bounds() -> None:
    config = config_of('"virtual": {"latency_ms": [0, 60000], "haste": 0.99}, "environment": {"RAFT_THRIFTY": ""}')
    assert config.virtual.latency_ms == (0.0, 60_000.0)
    assert config.environment == {"RAFT_THRIFTY": ""}


@pytest.mark.parametrize("kind", ["slow", "late_timers", "buffers", "hand_over", "disk_flip", "disk_misdirect"])
@pytest.mark.parametrize("field", ["events", "extra_events"])
def test_simulator_names_the_first_scenario_event_that_needs_virtual_time_with_its_position(
    field: str, kind: str
) -> None:
    listed = ", ".join(f'{{"type": "{each}", "time": 1}}' for each in ("kill_leader", kind, "slow"))
    assert virtual_only(config_of(f'"durable": true, "{field}": [{listed}]')) == f"`{field}[1]` is {kind}"


@pytest.mark.parametrize("kind", ["pause", "unseat"])
def test_scenario_that_stops_a_clock_requires_virtual_time(kind: str) -> None:
    config = config_of(f'"extra_events": [{{"type": "{kind}", "time": 1, "stops_clock": true}}]')
    assert virtual_only(config) == "`extra_events[0]` has `stops_clock`"


def test_scenario_events_possible_on_real_processes_need_no_virtual_time() -> None:
    config = Config(lifetime=5, replicas=3, requests=1, events=(KillLeader(time=1),), extra_events=(PartStar(time=1),))
    assert virtual_only(config) is None
