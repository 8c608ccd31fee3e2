"""The build hook rewrites imports of the project's packages, and rejects those that would not work in a wheel."""

import configparser
import shutil
import subprocess
from unittest import mock

import pytest

from tests.installed.environment import ROOT
from tools.build_hook import LINKED_FILES, RewriteError, internal_packages, linked_files, rewrite_imports, stage

INTERNAL = {"actors", "node"}


@pytest.mark.parametrize(
    "expected",
    [
        "from @actors import ports\n",
        "from @actors.log import (\n    Log,\n)\n",
        "from @node import main",
        "import os, @actors.log as log, @node as replica\n",
        "def late():\n    text = 'é'; from @actors import log  # from actors import log\r\n",
        "'''\nfrom actors import log\n'''\nfrom actors_of_others import log\nfrom .actors import log\n",
        "from typed_raft.actors import log\nimport_module('distributed')\n",
    ],
)
def test_wheel_build_adds_the_package_prefix_only_to_imports_of_internal_packages(expected: str) -> None:
    rewritten = rewrite_imports(expected.replace("@", "").encode(), "x.py", INTERNAL)
    assert rewritten.decode() == expected.replace("@", "typed_raft._internal.")


@pytest.mark.parametrize(
    ("source", "error"),
    [
        ("import actors", "x.py:1: cannot rewrite 'import actors'"),
        ("\nimport actors.log", "x.py:2: cannot rewrite 'import actors.log'"),
        ("from \\\n    actors import log", "x.py:1: put 'from actors' on one line"),
        ("importlib.import_module('actors.log')", "x.py:1: cannot rewrite a dynamic import"),
        ("import_module(f'actors.{name}')", "x.py:1: cannot rewrite a dynamic import"),
        ("__import__('node')", "x.py:1: cannot rewrite a dynamic import"),
        ("from benchmarks import load", "x.py:1: cannot import benchmarks"),
        ("from typed_raft._internal.actors import log", "x.py: typed_raft._internal does not exist in a checkout"),
    ],
)
def test_import_that_cannot_be_rewritten_fails_the_wheel_build(source: str, error: str) -> None:
    with pytest.raises(RewriteError, match=error):
        rewrite_imports(source.encode(), "x.py", INTERNAL)


def test_mypy_checks_every_package_of_the_wheel() -> None:
    settings = configparser.ConfigParser()
    settings.read(ROOT / "mypy.ini")
    checked = {name.strip() for name in settings["mypy"]["files"].split(",")}
    assert {*internal_packages(ROOT), "typed_raft", "node.py"} - checked == set()


@pytest.mark.processes
@pytest.mark.skipif(not (shutil.which("git") and (ROOT / ".git").exists()), reason="needs git and a clone")
def test_wheel_has_every_example_and_deployment_file_of_the_repository() -> None:
    tracked = subprocess.check_output(["git", "ls-files", "examples", "deploy"], cwd=ROOT, text=True).split()
    assert set(tracked) - {path.relative_to(ROOT).as_posix() for path in linked_files(ROOT)} == set()


def test_wheel_leaves_out_the_keys_and_passwords_that_users_create_in_deploy(tmp_path) -> None:
    created = ("authority.key", "password", "db1/node.key", "secret.yaml", "typed-raft.env", "helm/my-values.yaml")
    for name in (*created, "compose.yaml"):
        (tmp_path / "deploy" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "deploy" / name).touch()
    assert linked_files(tmp_path) == [tmp_path / "deploy" / "compose.yaml"]


def test_container_build_gets_the_same_files_of_deploy_as_the_wheel() -> None:
    lines = (ROOT / "deploy" / "Dockerfile.dockerignore").read_text("utf-8").splitlines()
    wanted = [f"!{pattern}" for pattern in LINKED_FILES if pattern.startswith("deploy/")]
    assert [line for line in lines if line.lstrip("!").startswith("deploy")] == ["deploy", *wanted]


def test_build_names_the_python_that_it_needs(tmp_path) -> None:
    with mock.patch("sys.version_info", (3, 13)), pytest.raises(SystemExit, match=r"needs Python 3\.14 or newer"):
        stage(tmp_path, tmp_path / "staged")
