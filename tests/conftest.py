"""Shared setup: bytecode caching, signal dispositions, test order, and reruns after a machine pause."""

import gc
import os
import signal
import sys
from importlib import import_module
from importlib.util import find_spec
from typing import Final

import pytest

from tests.forked_nodes import ForkedNodes
from tests.process_guard import ProcessGuard
from tests.sizes import SOAK, sized
from tests.standstill import Pulse, Standstill
from util.systems import is_posix, raise_file_limit, usable_cpus

# These support modules make the assertions of their tests, so pytest should show the values that differ.
pytest.register_assert_rewrite(
    "tests.actors.consensus.random_run", "tests.kvstore.random_clients", "tests.released.archives"
)

LONGEST: Final = (
    "tests/installed/test_upgrade.py",
    "tests/procedures/",
    "tests/server/test_machines.py",
    "tests/simulator/virtual/test_scenario_files.py",
    "tests/simulator/play/browser/test_page.py",
    "tests/simulator/virtual/test_added_situations.py",
    "tests/installed/test_examples.py",
    "tests/installed/test_installed.py",
    "tests/typed_raft/cli/test_interruptions.py",
    "tests/simulator/grading/test_hints.py",
    "tests/server/test_different_data.py",
    "tests/test_hard_names.py",
    "tests/typed_raft/archive/test_s3_server.py",
    "tests/typed_raft/objects/test_examples.py",
    "tests/typed_raft/cli/test_advice.py",
    "tests/typed_raft/proxy/test_proxy.py",
    "tests/typed_raft/objects/test_bad_methods.py",
    "tests/test_readme_commands.py",
    "tests/test_replica_tutorial.py",
    "tests/typed_raft/testing/test_cluster.py",
)
"""Slow files, which start first so that no worker is left running alone at the end."""

IS_CI: Final = os.environ.get("CI") == "true"

YOUNG_OBJECTS: Final = 50_000
"""Garbage collector threshold. The default of 700 is slow with ten thousand collected tests."""


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    """Load the plugin that adds `--slow`."""
    pluginmanager.import_plugin("tests.selection")


def pytest_configure(config: pytest.Config) -> None:
    """Keep what Python compiles, also where PYTHONDONTWRITEBYTECODE is set: tests start hundreds of processes."""
    sys.dont_write_bytecode = False
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    gc.set_threshold(YOUNG_OBJECTS)
    if is_posix():
        raise_file_limit()  # macOS starts with 256
    if sys.platform == "darwin":  # its own temporary directory leaves little of the 103 bytes of a socket's path
        os.environ.setdefault("PYTEST_DEBUG_TEMPROOT", "/tmp")
    if find_spec("hypothesis") is not None:  # most actor tests need only the package and pytest
        _configure_hypothesis(config)
    if IS_CI:  # it has every package of the lock file, so a test that skips there would never run
        pytest.importorskip = lambda name, **_: import_module(name)
    pulse = Pulse()
    pulse.start()
    config.pluginmanager.register(Standstill(lambda: pulse.stood_s))
    config.pluginmanager.register(ProcessGuard())
    if sys.platform == "linux":
        config.pluginmanager.register(ForkedNodes())


def _configure_hypothesis(config: pytest.Config) -> None:
    from hypothesis import HealthCheck, settings  # noqa: PLC0415

    # On Python 3.14, `gc.freeze` below hides Hypothesis's reference to its own random generator from its check.
    config.addinivalue_line("filterwarnings", "ignore:It looks like `register_random` was passed an object")
    settings.register_profile(
        "any speed",
        settings.default,
        max_examples=sized(100),
        derandomize=not SOAK,  # only a soak run tries new examples
        deadline=None,
        suppress_health_check=[HealthCheck.too_slow],
    )
    settings.load_profile("any speed")


@pytest.fixture(scope="session", autouse=True)
def _default_signals() -> None:
    """Undo what the caller ignores or blocks, as `nohup` and background jobs do: child processes would inherit it."""
    if not is_posix():
        return
    signal.pthread_sigmask(signal.SIG_SETMASK, ())
    signal.signal(signal.SIGINT, signal.default_int_handler)
    for number in signal.valid_signals() - {signal.SIGPIPE, signal.SIGXFSZ}:  # Python itself ignores these two
        if signal.getsignal(number) == signal.SIG_IGN:
            # With a handler, pytest still survives a hangup, and exec restores the default action.
            signal.signal(number, (lambda *_: None) if number == signal.SIGHUP else signal.SIG_DFL)


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector):
    """Outside CI, skip the files that import hypothesis where it is not installed."""
    report = yield
    if not IS_CI and report.failed and "No module named 'hypothesis'" in report.longreprtext:
        report.outcome, report.longrepr = "skipped", (str(collector.path), 1, "needs hypothesis")
    return report


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_auto_num_workers() -> int:
    """One per core, and a spare one because tests of real processes often wait, unless `make test` runs mypy too."""
    spare = 0 if "SIDE_BY_SIDE" in os.environ else 1
    return int(os.environ.get("PYTEST_XDIST_AUTO_NUM_WORKERS", usable_cpus() + spare))


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark the sweeps over seeds before `-m` selects, and put the longest files first for `--dist loadfile`."""
    for item in items:
        if any(mark.args[:1] == ("seed",) for mark in item.iter_markers("parametrize")):
            item.add_marker("sweep")
    items.sort(key=lambda item: not item.nodeid.startswith(LONGEST))
    gc.freeze()


@pytest.fixture(scope="session", autouse=True)
def _keep_priority():
    """`backup` and `export` lower their process's priority. In a worker, that would slow all later tests."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("os.nice", lambda _: 0, raising=False)
        yield
