"""The unflushed output of a replica reaches the trail, or else the timeline says why not."""

import os
import shutil
import subprocess
import sys
import time

import pytest

from audit.__main__ import main
from simulator.real.processes import Process
from simulator.scenarios.config import Config
from simulator.virtual import simulate

PYTHON = f"{sys.executable} -S -c \"import os, time; print('said', end=''); os.write(2, b'ready'); time.sleep(60)\""
C = '#include <stdio.h>\n#include <unistd.h>\nint main() { puts("said"); fputs("ready", stderr); sleep(60); }'


@pytest.mark.processes
@pytest.mark.parametrize(
    ("tool", "command"),
    [
        ("sh", PYTHON),
        ("sh", PYTHON.replace("-S", "-I").replace(", end=''", "")),
        ("perl", """perl -e 'print "said\\n"; print STDERR "ready"; sleep 60'"""),
        ("cc", "./mine"),
    ],
    ids=["no newline", "python without environment", "perl", "c"],
)
def test_unflushed_output_survives_a_kill(tool, command, tmp_path, monkeypatch):
    if shutil.which(tool) is None:
        pytest.skip(f"{tool} is not installed")
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYTHONUNBUFFERED", raising=False)
    if tool == "cc":
        subprocess.run(["cc", "-x", "c", "-o", "mine", "-"], input=C, text=True, check=True)
    process, limit = Process("0000", ["sh", "-c", command], os.environ), time.monotonic() + 60
    try:
        while not process.stderr.tail and time.monotonic() < limit:
            process.stderr.drain()
            time.sleep(0.01)
    finally:
        process.crash()
        process.close()
    assert bytes(process.stdout.tail).removesuffix(b"\n") == b"said"


@pytest.mark.processes
def test_output_arrives_whole_and_unchanged():
    text = bytes(range(256)) * 2000
    program = "import sys; sys.stdout = open(1, 'wb'); sys.stdout.write(bytes(range(256)) * 2000)"
    process, heard = Process("0000", [sys.executable, "-S", "-c", program], os.environ), bytearray()
    process.stdout.heard = heard.extend
    while process.poll() is None:
        process.drain()
        time.sleep(0.001)
    process.close()
    assert heard == text


@pytest.mark.parametrize(
    ("printed", "note"),
    [
        ([], "no output on stdout. What a program still buffers"),
        (["0.100 err oops"], "see --actor stderr"),
        ([f"{at}.100 out {'x' * 40}" for at in (1, 2) for _ in range(100)], "stdout of 0001 came in blocks"),
        ([f"{at / 1000:.3f} out {'x' * 40}" for at in range(200)], ""),
        (["0.100 out started", *[f"1.100 out {'x' * 40}"] * 100], ""),
    ],
)
def test_timeline_of_stdout_notes_missing_output_and_blocks(printed, note, tmp_path, capsys):
    simulate(Config(lifetime=1, replicas=3, requests=1, start_wait=0.5, end_wait=0.1), 1, trails=tmp_path)
    (tmp_path / "0001.printed.txt").write_text("".join(f"{line}\n" for line in printed))
    assert main(["timeline", str(tmp_path), "--actor", "stdout"]) == 0
    said = capsys.readouterr().err
    assert note in said
    assert ("flush" in said) == bool(note)
