"""The examples pass, and mypy checks them, in a project that has only the wheel and modules with clashing names."""

import re
import shutil
from pathlib import Path

import pytest

from tests.installed.environment import ROOT, Environment

EXAMPLES = sorted((ROOT / "examples").glob("*.py")) + sorted((ROOT / "examples/frameworks").glob("*.py"))

MISTAKES = """
from random import Random

import messages, storage
from typed_raft import VERSION
from typed_raft.actors import Address, ElectionTimer, Settings
from typed_raft.history import History
from typed_raft.messages import ElectionTimeout, Instant, LogIndex, Reset, Truncate
from typed_raft.replay import Doings
from typed_raft.testing import LocalCluster, ManualTimer, Probe
from typed_raft.testing import Misspelled  # wrong

owners: tuple[str, str] = messages.OWNER, storage.OWNER
reset, truncate = Reset(epoch=1, since=Instant(0.0)), Truncate(after=LogIndex(1))
consensus = Probe[ElectionTimeout]()
actor = ElectionTimer(settings=Settings(), consensus=consensus, timer=ManualTimer(), random=Random(1))
ElectionTimer(settings=Settings(), consensus=Probe[Reset](), timer=ManualTimer(), random=Random(1))  # wrong
actor.on_receive(reset)
actor.on_receive(truncate)  # wrong
actor.actor_ref.tell(reset)
actor.actor_ref.tell(truncate)  # wrong
actor.actor_ref.ask(reset)  # wrong
started = ElectionTimer.start(settings=Settings(), consensus=consensus, timer=ManualTimer(), random=Random(1))
started.tell(truncate)  # wrong
ElectionTimer.start(settings=Settings(), consensus=Probe[Reset](), timer=ManualTimer(), random=Random(1))  # wrong
right: Address[Reset] = actor.actor_ref
other: Address[Truncate] = actor.actor_ref  # wrong
consensus.tell(reset)  # wrong
Reset(epoch=1, since=LogIndex(1))  # wrong
LocalCluster().leader().reboot()  # wrong
History().record(["GET"])  # wrong
done: Doings = {"timer": VERSION}  # wrong

from seat_reservation import Theatre
seats: list[str] = Theatre.local().reserve("ann", ["A1"])
Theatre.local().reserve("ann", [1])  # wrong
Theatre.local().guest_in("A1").upper()  # wrong
Theatre.local().book("ann")  # wrong

from shop import Shop
shop = Shop.local()
shop.cancel_timer(shop.call_later(900, shop.release, 7))
shop.call_later(900, shop.release, "7")  # wrong
shop.call_later(900, shop.release)  # wrong
"""


@pytest.fixture(scope="module")
def examples(installed: Environment) -> Path:
    return shutil.copytree(
        ROOT / "examples", installed.away / "examples", ignore=shutil.ignore_patterns("__pycache__")
    ).relative_to(installed.away)


@pytest.mark.parametrize("example", EXAMPLES, ids=lambda path: path.name)
def test_each_example_program_is_under_60_lines(example: Path) -> None:
    assert len(example.read_text("utf-8").splitlines()) < 60


@pytest.mark.processes
def test_example_tests_pass_with_the_pytest_plugin_of_the_installed_wheel(
    installed: Environment, examples: Path
) -> None:
    section = (ROOT / "docs" / "python.md").read_text("utf-8").partition("## Test clusters")[2]
    (installed.away / "test_manual.py").write_text(section.split("```")[1].removeprefix("python"))
    tested = installed.run("python", "-m", "pytest", "-W", "error", str(examples), "test_manual.py", timeout_s=600)
    assert tested.returncode == 0, tested.stdout + tested.stderr
    assert "skipped" not in tested.stdout


@pytest.mark.processes
def test_pytest_exits_after_a_test_that_never_closes_its_clients(installed: Environment) -> None:
    (installed.away / "test_unclosed.py").write_text(
        "def test_a_count_outlives_the_leader(raft_cluster):\n"
        "    import typed_raft\n"
        "    store = typed_raft.connect(raft_cluster.addresses)\n"
        "    assert store.incr('n') == 1\n"
        "    raft_cluster.leader().kill()\n"
        "    assert int(typed_raft.connect(raft_cluster.addresses).get('n')) == 1\n"
    )
    tested = installed.run("python", "-m", "pytest", "test_unclosed.py")
    assert (tested.returncode, tested.stderr) == (0, ""), tested.stdout
    assert "warning" not in tested.stdout


@pytest.mark.processes
def test_mypy_accepts_the_examples_and_rejects_each_mistake(installed: Environment, examples: Path) -> None:
    (installed.away / "mistakes.py").write_text(MISTAKES)
    options = "--strict", "--exclude", "web_service|frameworks"  # those examples need other packages
    checked = installed.run("python", "-m", "mypy", *options, str(examples), "mistakes.py", timeout_s=600)
    wrong = {f"mistakes.py:{number}" for number, line in enumerate(MISTAKES.split("\n"), 1) if "# wrong" in line}
    found = set(re.findall(r"^(\S+): error:", checked.stdout, re.MULTILINE))
    assert found == {*wrong, "examples/wrong_message.py:9"}, checked.stdout + checked.stderr
