"""The examples of replicated objects, and the program of their tutorial, run as their texts say."""

import importlib
import os
import re
import signal
import subprocess
import sys
from contextlib import ExitStack, closing, contextmanager, suppress
from http.client import HTTPConnection

import pytest
import redis

import typed_raft
from protocol.objects import pause_key
from tests.layout import ROOT
from tests.typed_raft.objects.waiting import has_ended, wait_until
from typed_raft.launcher.ports import reserved_ports
from typed_raft.testing import LocalCluster, LocalProxy
from util.installation import child_environment

pytestmark = pytest.mark.processes


def python(*words, cwd=ROOT / "examples"):
    return subprocess.run(
        [sys.executable, *words], cwd=cwd, env=child_environment(), capture_output=True, text=True, check=False
    )


def test_seat_reservation_example_does_not_sell_a_seat_twice():
    with LocalCluster(1, options=["--objects", f"{ROOT}/examples/seat_reservation.py"]) as cluster:
        assert python("seat_reservation.py", *cluster.addresses, "ann", "A1", "A2").stdout == "ann has A1 A2\n"
        assert python("seat_reservation.py", *cluster.addresses, "bob", "A3", "A2").stderr == "Sorry, A2 is taken.\n"


def test_three_copies_of_the_scheduler_example_run_each_job_once_and_survive_a_kill(tmp_path):
    def runs():
        return [int(line.split()[-1]) for line in output.read_text().splitlines()]

    with ExitStack() as stack:
        addresses = [f"127.0.0.1:{port}" for port in stack.enter_context(reserved_ports(3))]
        file, copies = stack.enter_context((output := tmp_path / "output").open("a")), []
        for number, address in enumerate(addresses):
            command = [sys.executable, ROOT / "examples/scheduler.py", f"data{number}", address, ",".join(addresses)]
            copies.append(
                stack.enter_context(subprocess.Popen(command, cwd=tmp_path, env=child_environment(), stdout=file))
            )
            stack.callback(copies[-1].kill)
        wait_until(runs)
        copies[0].kill()
        before = len(runs())
        wait_until(lambda: len(runs()) >= before + 2)
        copies[1].send_signal(signal.SIGINT)
        assert copies[1].wait(90) == 0
    assert len(set(runs())) == len(runs())


def test_code_of_the_replicated_objects_tutorial_runs(tmp_path):
    page = (ROOT / "docs/tutorial-objects.md").read_text("utf-8")
    files = re.findall(r"^```python\n# (\S+)\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
    assert [name for name, _ in files] == ["bank.py", "test_bank.py", "pay.py", "wait.py", "test_holds.py"]
    for name, code in files:
        (tmp_path / name).write_text(code)
    assert python("-c", "import test_bank; test_bank.test_overdraft_changes_nothing()", cwd=tmp_path).stderr == ""
    assert python("-c", "import test_holds; test_holds.test_renewed_hold_ends_later()", cwd=tmp_path).stderr == ""
    with LocalCluster(1, options=["--objects", f"{tmp_path}/bank.py"]) as cluster:
        pay, wait = (
            re.sub(r"127\.0\.0\.1:700\d", cluster.addresses[0], dict(files)[f"{n}.py"]) for n in ("pay", "wait")
        )
        assert [python("-c", pay, cwd=tmp_path).stdout for _ in range(2)] == ["1 5\n", "2 10\n"]
        command = [sys.executable, "-c", wait]
        with subprocess.Popen(command, cwd=tmp_path, env=child_environment(), stdout=subprocess.PIPE) as waiting:
            assert waiting.stdout.readline() == b"bob has 10\n"
            python("-c", pay, cwd=tmp_path)
            assert waiting.stdout.read() == b"bob has 15\n"


@pytest.mark.parametrize("options", [[], ["--preload"]])
def test_box_office_example_under_gunicorn_survives_a_reload_and_a_crash_of_its_node(tmp_path, options):
    def reserve(query):
        with closing(HTTPConnection("127.0.0.1", web_port, timeout=90)) as http, suppress(ConnectionError):
            http.request("POST", f"/?{query}")
            return http.getresponse().read().decode().strip()

    def node_pid():
        with redis.Redis(port=port, retry=None) as node, suppress(redis.RedisError):
            node.dbsize()
            return node.info("server")["process_id"]

    with ExitStack() as stack:
        port, web_port = stack.enter_context(reserved_ports(2))
        variables = {"STORE": f"127.0.0.1:{port}", "NODE": f"127.0.0.1:{port}", "DATA": str(tmp_path / "data")}
        command = [sys.executable, "-m", "gunicorn", "box_office:app", "-c", "box_office_node.py", "-w", "2", *options]
        master = stack.enter_context(
            subprocess.Popen(
                [*command, "-b", f"127.0.0.1:{web_port}", "--no-control-socket"],
                cwd=ROOT / "examples",
                env=child_environment() | variables,
            )
        )
        stack.callback(master.terminate)
        first = wait_until(node_pid)
        assert wait_until(lambda: reserve("guest=ann&seat=A1")) == "A1"
        master.send_signal(signal.SIGHUP)
        os.kill(first, signal.SIGKILL)
        second = wait_until(lambda: (pid := node_pid()) != first and pid)
        assert wait_until(lambda: reserve("guest=bob&seat=A2&seat=A1")) == "A1 is taken"
    assert master.returncode == 0
    assert has_ended(second)


def test_examples_of_the_objects_guide_run_as_printed():
    statement = re.search(r"```python\n(class Shop.*?)```", (ROOT / "docs/objects.md").read_text("utf-8"), re.DOTALL)[1]
    assert statement in (ROOT / "examples/migrated_shop.py").read_text("utf-8")
    assert python("-c", "import test_migrated_shop as test; test.test_orders_and_stock_are_kept()").stderr == ""
    assert python("accounts.py").stdout == "7 13\n"
    assert python("auction.py").stdout == "[(120, 'bob'), (100, 'cem')]\n"


def test_plain_redis_client_calls_an_object_through_the_proxy(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "examples")
    seats = importlib.import_module("seat_reservation")
    with (
        LocalCluster(1, objects=[seats.Theatre]) as cluster,
        LocalProxy(cluster.addresses) as proxy,
        redis.Redis(proxy.host, proxy.port) as store,
    ):
        theatre = seats.Theatre.open(store, "tonight")
        assert (theatre.reserve("ann", ["A1"]), dict(theatre.guests)) == (["A1"], {"A1": "ann"})
        with pytest.raises(seats.SeatTakenError):
            theatre.reserve("bob", ["A1"])


@pytest.fixture
def outbox(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "examples")
    return importlib.import_module("outbox")


def test_outbox_example_backs_off_and_sets_a_failing_message_aside_without_blocking_others(outbox):
    box = outbox.Outbox.local("main")
    bad, good = (outbox.Order.local(name, beside=box) for name in ("bad", "good"))
    bad.place("nobody")
    good.place("ann@example.org")
    attempts = []
    for second in range(60):
        box.advance_time(min(second, 1))
        for number, email in box.ready():
            attempts.append((second, email.order))
            for _ in range(2):  # as with two relays
                box.report(number, None if "@" in email.to else "no address")
    assert attempts == [(0, "bad"), (0, "good"), (2, "bad"), (6, "bad"), (14, "bad"), (30, "bad")]
    assert (bad.status, good.status, len(box.failed)) == ("failed: no address", "confirmed", 1)


def test_late_report_of_the_outbox_relay_spares_an_email_that_got_its_number_after_an_undo(outbox, monkeypatch):
    relay, box = importlib.import_module("outbox_relay"), outbox.Outbox.local("main")

    def place(*names):
        for name in names:
            outbox.Order.local(name, beside=box).place(f"{name}@example.org")
            box.advance_time(0)

    def send(email):
        if email.order != "undone":
            raise SystemExit(email.order)
        box.delete_object()  # as an undo to the time before the first email does
        place("first", "second")

    monkeypatch.setattr(relay, "send", send)
    place("undone")
    with pytest.raises(SystemExit, match="first"):
        relay.relay(box)


def test_outbox_relay_outlasts_the_pause_of_an_undo(outbox):
    with (
        LocalCluster(1, objects=[outbox.Order, outbox.Outbox]) as cluster,
        typed_raft.connect(cluster.addresses, failover_timeout_s=90) as store,
        ExitStack() as stack,
    ):
        (order := outbox.Order.open(store, "1")).place("ann@example.org")
        store.sadd(pause_key("Order"), "undo")
        command = [sys.executable, ROOT / "examples" / "outbox_relay.py", *cluster.addresses]
        relay = stack.enter_context(subprocess.Popen(command, env=child_environment(), stderr=subprocess.PIPE))
        stack.callback(relay.kill)
        assert any(line.startswith(b"Retrying: PAUSED") for line in relay.stderr)
        store.delete(pause_key("Order"))
        wait_until(lambda: order.status == "confirmed")


def test_outbox_example_delivers_each_message_through_kills_of_the_leader_and_the_relay(outbox):
    with (
        LocalCluster(objects=[outbox.Order, outbox.Outbox]) as cluster,
        typed_raft.connect(cluster.addresses, failover_timeout_s=90) as store,
    ):
        orders, lines = [outbox.Order.open(store, str(number)) for number in range(200)], []

        @contextmanager
        def relay():
            command = [sys.executable, ROOT / "examples" / "outbox_relay.py", *cluster.addresses]
            with subprocess.Popen(command, env=child_environment(), stdout=subprocess.PIPE) as process:
                try:
                    yield process.stdout
                finally:
                    process.kill()
                    lines.extend(process.stdout)

        for start in 0, 100:
            for order in orders[start : start + 100]:
                order.place(f"{order.object_name}@example.org")
            with relay() as output:
                lines += [output.readline() for _ in range(20)]
                (leader := cluster.leader()).kill()
                lines += [output.readline() for _ in range(40)]
            leader.restart()
        with relay(), relay():
            wait_until(lambda: all(each.status == "confirmed" for each in orders))
    assert len(set(lines)) == len({line.split()[2] for line in lines}) == 200  # a repeat has the same key
