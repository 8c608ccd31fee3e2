"""A pytest plugin that divides the tests into quick and slow ones.

`testpaths` in `pyproject.toml` lists the files with quick tests. pytest itself runs those when it is given no path, and
does not even import the others. In those files, the tests marked `slow` or `sweep` are slow too, except for the first
seed of a sweep.
"""

from collections.abc import Iterator

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--slow", action="store_true", help="run the tests that plain `pytest` leaves out")


def pytest_configure(config: pytest.Config) -> None:
    """Search all tests if an option selects among them, so that `-k NAME` also finds a slow test."""
    is_selecting = any(config.getoption(name, None) for name in ("slow", "keyword", "markexpr", "lf"))
    if is_selecting and config.args_source is pytest.Config.ArgsSource.TESTPATHS:
        config.args, config.args_source = ["tests"], pytest.Config.ArgsSource.ARGS


def pytest_collection_modifyitems(session: pytest.Session, config: pytest.Config, items: list[pytest.Item]) -> None:
    """Keep only the quick tests, or under `--slow` only the others. A file that is named runs whole."""
    quick = set(_quick(config, items))
    if config.getoption("slow"):
        left_out = {item for item in quick if not session.isinitpath(item.path)}
    else:
        left_out = set(items) - quick if config.args_source is pytest.Config.ArgsSource.TESTPATHS else set()
    config.hook.pytest_deselected(items=list(left_out))
    items[:] = [item for item in items if item not in left_out]


def _quick(config: pytest.Config, items: list[pytest.Item]) -> Iterator[pytest.Item]:
    listed = tuple(path + end for path in config.getini("testpaths") for end in ("/", "::"))
    first_seeds = {}
    for item in items:
        if not item.nodeid.startswith(listed) or item.get_closest_marker("slow"):
            continue
        seed = item.callspec.params.get("seed") if hasattr(item, "callspec") else None
        is_first_seed = seed is not None and first_seeds.setdefault(item.nodeid.partition("[")[0], seed) == seed
        if is_first_seed or not item.get_closest_marker("sweep"):
            yield item


@pytest.hookimpl(wrapper=True)
def pytest_report_header(config: pytest.Config):
    """Replace the long list of `testpaths` with a note on what is left out."""
    if config.args == ["tests"]:
        return (yield)
    note = "selection: the quick tests; `pytest --slow` runs the rest, and `pytest tests` runs all"
    return [
        [note if line.startswith("testpaths:") else line for line in ([lines] if isinstance(lines, str) else lines)]
        for lines in (yield)
    ]
