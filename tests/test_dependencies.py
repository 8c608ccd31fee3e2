"""The bounds that `pyproject.toml` sets for the dependencies, and their pins in `requirements.lock`."""

import re
import tomllib

import pytest
from packaging.requirements import Requirement
from packaging.version import Version

from tests.layout import ROOT

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
LISTED = [*PROJECT["dependencies"], *PROJECT["optional-dependencies"]["client"]]
REQUIRED = {each.name: each for each in map(Requirement, LISTED)}
PINNED = dict(re.findall(r"^([\w-]+)==(\S+)", (ROOT / "requirements.lock").read_text("utf-8"), re.MULTILINE))


@pytest.mark.parametrize("name", REQUIRED)
def test_pinned_release_is_within_the_bounds(name):
    assert PINNED[name] in REQUIRED[name].specifier


@pytest.mark.parametrize("name", ["pykka", "structlog", "redis"])
def test_package_whose_private_names_are_used_admits_no_untested_feature_release(name):
    pinned = Version(PINNED[name])
    assert f"{pinned.major}.{pinned.minor + 1}" not in REQUIRED[name].specifier


def test_compiled_lzf_is_required_exactly_where_it_has_wheels():
    marker = REQUIRED["python-neo-lzf"].marker
    assert [marker.evaluate({"python_version": f"3.{minor}"}) for minor in range(11, 17)] == [True] * 4 + [False] * 2
