"""Resolving the replica's command, and the errors for programs that cannot run."""

import shutil
import sys

import pytest

from simulator.real.programs import ProgramError, command_of
from tests.permissions import unreadable


def program(tmp_path, content=b"#!/bin/sh\n", name="replica", mode=0o755):
    path = tmp_path / name
    path.write_bytes(content)
    path.chmod(mode)
    return path


def refusal(what):
    with pytest.raises(ProgramError) as caught:
        command_of(what)
    return str(caught.value)


def test_simulator_runs_a_non_executable_python_replica_with_its_own_interpreter(tmp_path):
    path = program(tmp_path, name="replica.py", mode=0o644)
    assert command_of(path) == (sys.executable, str(path))
    path.chmod(0o755)
    assert command_of(path) == (str(path),)


def test_replica_command_may_have_arguments_and_a_name_with_spaces(tmp_path):
    path = program(tmp_path, name="my replica")
    assert command_of(path) == (str(path),)
    assert command_of(f"'{path}' --level 'very high'") == (str(path), "--level", "very high")


def test_replica_command_prefers_a_local_file_to_one_on_path(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert command_of("sh -e") == (shutil.which("sh"), "-e")
    here = program(tmp_path, name="sh")
    assert command_of("sh -e") == (str(here), "-e")


def test_symlinked_replica_keeps_the_name_of_the_link(tmp_path):
    link = tmp_path / "link"
    link.symlink_to(program(tmp_path))
    assert command_of(link) == (str(link),)


@pytest.mark.parametrize(
    ("content", "mode", "sentence"),
    [
        (b"", 0o644, "the program is not executable; run chmod +x on it."),
        (b"", 0o755, "add one such as #!/usr/bin/env python3."),
        (b"import socket\n", 0o755, "the script has no #! line"),
        (b"\xef\xbb\xbf#!/bin/sh\n", 0o755, "a byte-order mark precedes the #! line"),
        (b"#!/usr/bin/env python3\r\nimport socket\r\n", 0o755, "Windows line endings add a carriage return"),
        (b"#!/usr/bin/python2.5\n", 0o755, "the interpreter /usr/bin/python2.5 in its #! line does not exist"),
        (b"#!/usr/bin/env -S nosuchlanguage -u\n", 0o755, "nosuchlanguage in its #! line is not on PATH."),
        (b"#!\n", 0o755, "names no interpreter."),
    ],
)
def test_unrunnable_replica_program_is_reported_before_the_run(tmp_path, content, mode, sentence):
    path = program(tmp_path, content, mode=mode)
    said = refusal(path)
    assert said.startswith(f"{path}: ")
    assert sentence in said
    assert "\n" not in said


def test_missing_or_malformed_replica_command_is_reported(tmp_path):
    assert refusal(tmp_path / "missing") == f"{tmp_path / 'missing'}: replica program not found."
    assert refusal("nosuchprogram --fast") == "nosuchprogram: replica program not found."
    assert refusal(tmp_path).endswith("replica program not found.")
    assert refusal("'sh -e").endswith("unterminated quotation mark.")
    assert refusal("").endswith("replica program not found.")


def test_interpreter_in_an_unreadable_folder_is_a_fault_of_the_program(tmp_path):
    """The grader writes a student's report only for a `ProgramError`."""
    (home := tmp_path / "home").mkdir()
    path = program(tmp_path, f"#!{home}/python\n".encode())
    with unreadable(home):
        assert f"{home}/python: permission denied" in refusal(path)
