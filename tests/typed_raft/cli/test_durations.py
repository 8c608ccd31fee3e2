"""All options share one grammar of durations, and a bare number keeps the unit of its option."""

import argparse

import pytest

from typed_raft.cli import archive, proxy, start_options, status
from typed_raft.cli.configuration import options_of
from util.durations import milliseconds_of, offset_s, whole_seconds_of

OPTIONS = [
    (start_options.parser, "election-timeout", "ms"),
    (start_options.parser, "heartbeat", "ms"),
    (start_options.parser, "script-time-limit", "ms"),
    (start_options.parser, "certificate-lifetime", "s"),
    (proxy.parser, "timeout", "ms"),
    (proxy.parser, "wait-for-clients", "ms"),
    (status._parser, "timeout", "s"),
    (archive._parser, "keep", None),
    (archive._parser, "base-every", None),
    (archive._parser, "interval", None),
]


def test_table_has_every_option_that_takes_a_time():
    for parser in {each[0] for each in OPTIONS}:
        timed = {name for name, action in options_of(parser()).items() if action.metavar == "TIME"}
        assert timed == {name for each, name, _ in OPTIONS if each is parser}


@pytest.mark.parametrize(("parser", "name", "bare_unit"), OPTIONS)
def test_option_takes_every_unit(parser, name, bare_unit):
    parse = options_of(parser())[name].type
    assert parse("18000ms") == parse("18s") == parse("0.3m") == parse("0.005h") == (18_000 if bare_unit == "ms" else 18)
    if bare_unit is not None:
        assert parse("18000" if bare_unit == "ms" else "18") == parse("18s")


@pytest.mark.parametrize("text", ["", "s", "-1s", "1.5", "1.5ms", "1.s", "1e3", "6M", "1 s", "1s\n", "\u0661s", "1w"])
def test_malformed_or_ambiguous_duration_is_refused(text):
    assert milliseconds_of(text, "ms") is None


@pytest.mark.parametrize(
    ("text", "advice"), [("1.5M", "47d or 1.5m"), ("0.5M", "16d or 0.5m"), ("6.0M", "186d or 6.0m")]
)
def test_archive_does_not_take_a_fraction_of_months_for_minutes(text, advice):
    with pytest.raises(argparse.ArgumentTypeError, match=f"could mean months or minutes: write {advice}"):
        options_of(archive._parser())["keep"].type(text)


def test_fractions_and_signs():
    assert [whole_seconds_of(each) for each in ("999ms", "1.001s", "1.5d")] == [None, 2, 129_600]
    assert [offset_s(each) for each in ("-1.5m", "250ms", "-0.00001", "1e3")] == [-90, 0.25, -0.00001, 1000]


@pytest.mark.parametrize(
    ("value", "warns"), [("20", True), ("20ms", False), ("20s", False), ("20000", False), ("0", False)]
)
@pytest.mark.parametrize("is_variable", [False, True])
def test_proxy_warns_of_a_bare_number_that_is_meant_as_seconds(value, warns, is_variable, monkeypatch, capfd):
    async def run(*_):
        pass

    monkeypatch.setattr(proxy, "_run", run)
    monkeypatch.setenv("TYPED_RAFT_WAIT_FOR_CLIENTS", value if is_variable else "")
    assert proxy.main(["127.0.0.1:1", *(() if is_variable else ("--wait-for-clients", value))]) == 0
    assert ("means 20 milliseconds. For seconds, write 20s." in capfd.readouterr().err) == warns
