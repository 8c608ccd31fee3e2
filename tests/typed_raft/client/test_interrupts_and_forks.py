"""A request of `connect` gets its own reply after an interrupted request, and after a fork."""

import subprocess
import sys
import threading

import pytest

import typed_raft
import typed_raft.asyncio
from tests.layout import ROOT
from tests.typed_raft.client.scripted import ONE, ScriptedNode


class InterruptError(Exception):
    """An exception from a signal handler."""


def interrupt(*_, **__):
    raise InterruptError


@pytest.mark.parametrize("sender", ["pool", "single connection", "pipeline"])
def test_the_reply_to_an_interrupted_request_does_not_reach_the_next_request(stage, sender):
    may_reply = threading.Event()
    store = stage.connect({"INCRBY": lambda: may_reply.wait(60) and ONE, "GET": b"+Ann\r\n"}, timeout_s=60)
    if sender == "single connection":
        store = store.client()
    interrupted = store.pipeline(transaction=False) if sender == "pipeline" else store
    interrupted.parse_response = interrupt
    with pytest.raises(InterruptError):
        stage(interrupted.incr("n").execute() if sender == "pipeline" else interrupted.incr("n"))
    del interrupted.parse_response
    threading.Timer(0.05, may_reply.set).start()  # redis-py itself notices a reply that has already arrived
    assert stage(store.get("name")) == b"Ann"
    stage(store.aclose() if stage.module is typed_raft.asyncio else store.close())


@pytest.mark.parametrize("sender", ["pool", "pipeline"])
def test_an_interrupt_during_the_conversion_of_a_number_is_raised_and_does_not_crash_the_process(stage, sender):
    class Number(float):
        __repr__ = interrupt

    store = stage.connect({})
    sending = store.pipeline(transaction=False) if sender == "pipeline" else store
    with pytest.raises(InterruptError):
        stage(sending.set("n", Number()).execute() if sender == "pipeline" else sending.set("n", Number()))
    stage(store.aclose() if stage.module is typed_raft.asyncio else store.close())


def test_python_client_keeps_its_connection_open_after_replies_and_error_replies(stage):
    store = stage.connect({"INCRBY": b"-ERR no integer\r\n"})
    for _ in range(2):
        stage(store.pipeline(transaction=False).incr("n").ping().execute(raise_on_error=False))
        stage(store.ping())
    assert stage.counts("ROLE") == [1]


FORKING_PROGRAMS = {
    "single connection": """
pooled = typed_raft.connect(sys.argv[1], protocol=2)
store = pooled.client()
store.incr("n")
is_child = os.fork() == 0
assert is_child or os.wait()[1] == 0
assert store.incr("n") == 1
""",
    "asyncio": """
store, loop = typed_raft.asyncio.connect(sys.argv[1], protocol=2), asyncio.new_event_loop()
loop.run_until_complete(store.incr("n"))
if os.fork() == 0:
    parents_loop, loop = loop, asyncio.new_event_loop()
else:
    assert os.wait()[1] == 0
assert loop.run_until_complete(store.incr("n")) == 1
loop.run_until_complete(store.aclose())
""",
}


@pytest.mark.processes
@pytest.mark.parametrize("name", FORKING_PROGRAMS)
def test_a_forked_child_opens_its_own_connection_and_the_parent_keeps_its_own(name):
    program = f"import asyncio, os, sys, typed_raft.asyncio\n{FORKING_PROGRAMS[name]}"
    with ScriptedNode({"INCRBY": ONE}) as node:
        command = sys.executable, "-c", program, f"127.0.0.1:{node.server_address[1]}"
        ended = subprocess.run(command, cwd=ROOT, text=True, capture_output=True, check=False, timeout=120)
        node.shutdown()
    assert (ended.returncode, ended.stderr) == (0, "")
    assert (node.received.count("ROLE"), node.received.count("INCRBY")) == (2, 3)


@pytest.mark.parametrize("connect", [typed_raft.connect, typed_raft.asyncio.connect])
def test_python_client_refuses_a_tls_option_without_tls(connect):
    with pytest.raises(TypeError, match="ssl_ca_certs only together with ssl=True"):
        connect("127.0.0.1:1", ssl_ca_certs="authority.pem")
