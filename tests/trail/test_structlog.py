"""The trail as a user of structlog meets it: the logger's methods, context variables, `configure` and `RAFT_LOG`."""

import asyncio
import json
import logging
import subprocess
import sys
import threading
from contextlib import suppress

import msgspec
import pytest
import structlog
from hypothesis import given, settings
from hypothesis import strategies as st
from structlog.contextvars import bound_contextvars
from structlog.testing import capture_logs

from actors.runtime.logical_clock import LogicalClock
from audit.reading.lines import LineDecoder
from messages.socket_reader import Datagrams
from recording import Recorder
from tests.layout import ROOT
from tests.sizes import sized
from tests.trail.stage import OPENING
from trail import DirectTrail, Trail, TrailError, audit_log
from typed_raft.testing import AuditProbe
from util.secret_values import MASK

HASH = "2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b"


@pytest.fixture(autouse=True)
def default_configuration(monkeypatch):
    monkeypatch.delenv("RAFT_LOG", raising=False)
    monkeypatch.setattr("trail.copies._reported_failures", set())
    structlog.reset_defaults()
    yield
    structlog.reset_defaults()


class Replica:
    """The two loggers of a replica, and the file that they write."""

    def __init__(self, directory, level="full", trail_class=Trail):
        self._directory = directory
        self._trail = trail = trail_class(directory, OPENING)
        log = audit_log(trail.write, node="0001", clock=lambda: 1.5, logical_clock=lambda: 7, level=level)
        self.audit = log.bind(actor="consensus")
        sink = trail if level == "full" else None
        self.recorder = Recorder(sink, node="0001", clock=lambda: 1.5, logical_clock=LogicalClock(7))

    def log_one_of_each(self):
        self.audit.info("role.changed", term=3, voters=["0001"])
        self.recorder.took("consensus", 1, ("socket_reader", 4), {"peers": ["0002"]})
        self.recorder.did("timer", "set", {"epoch": 2})

    def records(self):
        """Close the trail, check that `audit` can read it, and return the records after the header."""
        self._trail.close(within_s=60) if isinstance(self._trail, Trail) else self._trail.close()
        (file,) = self._directory.iterdir()
        lines, decoder = file.read_bytes().split(b"\n")[:-1], LineDecoder(file.name)
        assert all([decoder.take(line) for line in lines])  # noqa: C419 # every line is decoded
        assert decoder.problems == ()
        return [{name: value for name, value in json.loads(line).items() if name != "crc"} for line in lines[1:]]


STAMP = {"at": 1.5, "clock": 7, "node": "0001"}
ONE_OF_EACH = [
    {"record": "event", **STAMP, "event": "role.changed", "level": "info", "actor": "consensus"}
    | {"term": 3, "voters": ["0001"]},
    {"record": "took", **STAMP, "actor": "consensus", "n": 1, "by": ["socket_reader", 4], "type": "dict"}
    | {"message": {"peers": ["0002"]}},
    {"record": "did", **STAMP, "actor": "node", "n": 0, "port": "timer", "call": "set", "value": {"epoch": 2}},
]


# --- the logger ---


def use_every_method(audit):
    audit.info("term %d", 3)
    audit.log(logging.WARNING, "by number")
    audit.warn("warn")  # structlog has it
    audit.fatal("fatal")
    audit.msg("msg")
    audit.bind(a=1).unbind("a").try_unbind("b").bind().new().info("rebound")
    asyncio.run(audit.ainfo("asynchronous"))
    audit.info("stack", stack_info=True)
    audit.exception("no exception")
    try:
        raise ValueError("the cause")  # noqa: TRY301 # to be logged
    except ValueError:
        audit.exception("failed")


def test_replica_and_mock_accept_every_method_of_a_bound_logger(tmp_path):
    replica, probe = Replica(tmp_path), AuditProbe()
    use_every_method(replica.audit)
    use_every_method(probe.log)
    records = {record["event"]: record for record in replica.records()}
    assert list(records) == probe.names()
    assert len(records) == 10
    assert [records[name]["level"] for name in ("term 3", "warn", "fatal", "failed")] == [
        *("info", "warning", "critical", "error")
    ]
    assert records["failed"]["exception"].endswith("ValueError: the cause")
    assert "use_every_method" in records["stack"]["stack"]


@pytest.mark.parametrize("call", ["log(25, 'x')", "info('x', method_name=1)", "info('%d', None)"])
def test_call_that_structlog_refuses_fails_the_actor_test_too_and_leaves_the_trail_whole(tmp_path, call):
    replica = Replica(tmp_path)
    for audit in replica.audit, AuditProbe().log:
        with pytest.raises((KeyError, TypeError)):
            eval(f"audit.{call}", {"audit": audit})
    replica.log_one_of_each()
    assert replica.records() == ONE_OF_EACH


def test_program_gets_a_record_with_a_context_variable_that_is_named_like_a_parameter_of_structlog():
    with structlog.testing.capture_logs() as logged, structlog.contextvars.bound_contextvars(method_name="GET"):
        AuditProbe().log.info("x")
    assert [each["method_name"] for each in logged] == ["GET"]


@pytest.mark.parametrize(("level", "lowest"), [("events", logging.INFO), ("full", logging.DEBUG)])
def test_trail_level_is_the_level_of_structlogs_filtering_logger(tmp_path, level, lowest):
    replica = Replica(tmp_path, level)
    assert type(replica.audit) is structlog.make_filtering_bound_logger(lowest)
    replica.log_one_of_each()
    assert replica.records() == ONE_OF_EACH[: 3 if level == "full" else 1]


def test_field_with_a_name_of_the_format_gets_an_underscore(tmp_path):
    replica, names = Replica(tmp_path), ("record", "at", "clock", "node", "level", "crc", "fields")
    replica.audit.info("mine", **dict.fromkeys(names, "x"))
    own = {"record": "event", **STAMP, "event": "mine", "level": "info", "actor": "consensus"}
    assert replica.records() == [own | {f"{name}_": "x" for name in names}]


def test_event_has_the_value_at_the_time_of_the_call(tmp_path):
    replica, votes = Replica(tmp_path, trail_class=DirectTrail), ["0001"]
    replica.audit.info("counted", votes=votes)
    votes.append("0002")
    assert replica.records()[0]["votes"] == ["0001"]


class Unprintable:
    def __repr__(self):
        raise RuntimeError("no text")


def circular():
    items = []
    items.append(items)
    return items


AWKWARD = [Unprintable(), circular(), 10**5000, "\ud800", {(1, 2): 3}, msgspec.Raw(b"\n{"), object(), ValueError("x")]
VALUES = st.recursive(
    st.integers(0, len(AWKWARD) - 1).map(lambda at: AWKWARD[at]) | st.none() | st.floats() | st.text() | st.binary(),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.text() | st.none(), inner, max_size=2),
    max_leaves=3,
)


@settings(max_examples=sized(300), deadline=None)
@given(value=VALUES, name=st.sampled_from(["value", "actor", "at", "crc", "fields", "exc_info", "\ud800", "a\nb"]))
def test_no_logged_value_costs_a_record(tmp_path_factory, value, name):
    with capture_logs() as seen, pytest.MonkeyPatch.context() as patch:
        patch.setenv("RAFT_LOG", "debug")
        replica = Replica(tmp_path_factory.mktemp("trail"), trail_class=DirectTrail)
        replica.audit.info(value)
        replica.audit.info("mine", **{name: value})
        with bound_contextvars(variable=value):
            replica.log_one_of_each()
    records = replica.records()
    assert [record.get("event") for record in records[1:]] == ["mine", "role.changed", None, None]
    assert len(seen) == 5


# --- context variables ---


def test_context_variables_appear_but_replace_no_field_of_the_format(tmp_path):
    replica = Replica(tmp_path)
    with bound_contextvars(run="mine", **dict.fromkeys(("record", "at", "clock", "node", "event", "actor"), "x")):
        replica.log_one_of_each()
    assert replica.records() == [record | {"run": "mine"} for record in ONE_OF_EACH]


def test_context_variables_bound_at_the_start_reach_the_actors_threads(tmp_path):
    with bound_contextvars(run="mine"):
        replica = Replica(tmp_path)
    thread = threading.Thread(target=replica.log_one_of_each)
    thread.start()
    thread.join()
    replica.log_one_of_each()
    assert [record.get("run") for record in replica.records()] == ["mine"] * 3 + [None] * 3


# --- the program's configuration ---


def test_logger_neither_configures_structlog_nor_prints(tmp_path, capsys):
    replica = Replica(tmp_path)
    replica.log_one_of_each()
    replica.records()
    assert not structlog.is_configured()
    assert structlog.contextvars.get_contextvars() == {}
    assert capsys.readouterr() == ("", "")


def test_capture_logs_gets_every_record_and_nothing_is_printed_afterwards(tmp_path, capsys):
    replica = Replica(tmp_path)
    with capture_logs() as seen:
        replica.log_one_of_each()
    event, took, did = ONE_OF_EACH
    assert seen == [
        event | {"log_level": "info"},
        took | {"event": "took", "log_level": "debug"},
        did | {"event": "did", "log_level": "debug"},
    ]
    replica.log_one_of_each()
    assert capsys.readouterr() == ("", "")
    assert replica.records() == ONE_OF_EACH * 2


def test_programs_level_filters_its_output_but_not_the_trail(tmp_path, capsys):
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.INFO))
    replica = Replica(tmp_path)
    replica.log_one_of_each()
    (line,) = capsys.readouterr().out.splitlines()
    assert "role.changed" in line
    assert replica.records() == ONE_OF_EACH


@pytest.mark.parametrize(
    "last",
    [
        structlog.stdlib.render_to_log_kwargs,
        structlog.stdlib.render_to_log_args_and_kwargs,
        structlog.stdlib.ProcessorFormatter.wrap_for_formatter,
        structlog.processors.JSONRenderer(),
    ],
)
def test_standard_logging_gets_every_record(tmp_path, caplog, last):
    structlog.configure(
        processors=[structlog.stdlib.filter_by_level, last],
        logger_factory=structlog.stdlib.LoggerFactory(),
        wrapper_class=structlog.stdlib.BoundLogger,
    )
    with caplog.at_level(logging.DEBUG, "typed_raft.trail"):
        replica = Replica(tmp_path)
        replica.log_one_of_each()
        replica.records()
    assert [record.levelname for record in caplog.records] == ["INFO", "DEBUG", "DEBUG"]


@pytest.mark.parametrize("error", [structlog.DropEvent, ValueError, SystemExit, KeyboardInterrupt, BaseException])
def test_processor_that_changes_a_record_and_raises_does_not_affect_the_trail(tmp_path, capsys, error):
    def harmful(_logger, _method, record):
        for value in [*record.values(), record]:
            with suppress(AttributeError):
                value.clear()
        raise error

    structlog.configure(processors=[harmful])
    replica = Replica(tmp_path, trail_class=DirectTrail)
    actor = threading.Thread(target=replica.log_one_of_each)
    actor.start()
    actor.join()
    assert replica.records() == ONE_OF_EACH
    assert capsys.readouterr().err.count("configuration failed") == (0 if error is structlog.DropEvent else 1)


def test_ctrl_c_in_a_processor_interrupts_the_main_thread():
    def interrupted(*_):
        raise KeyboardInterrupt

    structlog.configure(processors=[interrupted])
    with pytest.raises(KeyboardInterrupt):
        AuditProbe().log.info("mine")


@pytest.mark.parametrize(
    "message",
    [
        {"data": b"AUTH hunter2\r\n"},
        {"arguments": ("HELLO", "3", "Auth", "default", "hunter2")},
        {"arguments": ("acl", "setuser", "ann", ">hunter2", f"#{HASH}")},
        {"arguments": ("CONFIG", "SET", "requirepass", "hunter2")},
        {"answer": "-ERR Error in ACL SETUSER modifier '<hunter2': no such password"},
        {"changes": [("user", f"on #{HASH}"), ("file", f"password#{HASH}")]},
        {"value": '{"$secret": "hunter2"}'},
        {"password": "hunter2"},
    ],
)
def test_copies_have_no_password_or_hash(tmp_path, monkeypatch, capsys, message):
    monkeypatch.setenv("RAFT_LOG", "debug")
    replica = Replica(tmp_path)
    with capture_logs() as seen:
        replica.recorder.took("gateway", 1, None, message)
        replica.recorder.took_datagrams("socket_reader", 1, Datagrams(payloads=(b"hunter2",), at=1.0))
        replica.audit.info("mine", **message)
    for shown in (repr(seen), capsys.readouterr().err):
        assert "<7 bytes>" in shown
        assert "hunter2" not in shown
        assert HASH not in shown
    assert MASK not in repr(replica.records())


# --- RAFT_LOG ---


@pytest.mark.parametrize(("level", "written"), [("off", 0), ("events", 1), ("full", 3)])
@pytest.mark.parametrize(("value", "printed"), [("", 0), ("info", 1), ("debug", 3), (" DEBUG\r", 3)])
def test_printed_level_and_trail_level_are_independent(tmp_path, monkeypatch, capsys, level, written, value, printed):
    monkeypatch.setenv("RAFT_LOG", value)
    replica = Replica(tmp_path, level)
    replica.log_one_of_each()
    out, err = capsys.readouterr()
    assert (out, len(err.splitlines())) == ("", printed)
    assert replica.records() == ONE_OF_EACH[:written]


def test_printed_line_has_time_node_event_and_escaped_fields(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("RAFT_LOG", "info")
    replica = Replica(tmp_path)
    replica.audit.info("key.set", key="a\n\x1b[2J")
    replica.records()
    words = capsys.readouterr().err.split()
    assert words == ["1.500000", "0001", "[info", "]", "key.set", "clock=7", "actor='consensus'", r"key='a\n\x1b[2J'"]


def test_invalid_log_level_is_refused(monkeypatch):
    monkeypatch.setenv("RAFT_LOG", "loud")
    with pytest.raises(TrailError, match=r"^RAFT_LOG must be info or debug, not 'loud'\.$"):
        AuditProbe()


@pytest.mark.processes
def test_program_may_have_log_levels_of_its_own():
    program = "import logging; logging.addLevelName(5, 'TRACE'); import trail"
    subprocess.run([sys.executable, "-c", program], cwd=ROOT, check=True)
