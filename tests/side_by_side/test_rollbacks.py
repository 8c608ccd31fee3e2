"""New keys in an object's record must not make release 1.0.0 miss an entry."""

import json
import subprocess
import sys

import pytest

from tests.installed.environment import ROOT
from tests.installed.releases import BEFORE_FORMER_KEYS, extract_source

pytestmark = pytest.mark.processes

_PROGRAM = """
import enum, json, sys
from typed_raft import Map, ObjectError, Replicated, command

hashes, results = json.load(sys.stdin), []
for members, code in json.loads(sys.argv[1]):
    Color = enum.StrEnum("Color", members)

    class Paints(Replicated):
        cans: Map[Color, int]
        days: int = 0

        @command
        def run(self) -> int | None:
            return eval(code)

    stored = (paints := Paints.local())._replicated_access.connection.store.hashes
    stored.update(hashes)
    try:
        results.append(paints.run())
    except ObjectError:
        results.append("refused")
    hashes = stored
print(json.dumps([results, hashes]))
"""
GREY, GRAY = "RED GREY", "RED GRAY"
LOOK_UP, WRITE = "self.cans.get(Color.GRAY)", "setattr(self, 'days', self.days + 1)"


@pytest.mark.parametrize(("member", "found"), [("GREY", "refused"), ("RED", None)])
def test_respelled_key_stays_noticed_through_a_rollback_and_the_next_upgrade(member, found, tmp_path):
    if not extract_source(BEFORE_FORMER_KEYS, tmp_path):
        pytest.skip(f"needs git, and the commit {BEFORE_FORMER_KEYS[:7]}")
    hashes = {}

    def run(folder, *steps):
        nonlocal hashes
        command = [sys.executable, "-c", _PROGRAM, json.dumps(steps)]
        done = subprocess.run(command, cwd=folder, input=json.dumps(hashes).encode(), capture_output=True, check=True)
        results, hashes = json.loads(done.stdout)
        return results

    fill = f"self.cans.update({{Color.{member}: 5}})"
    assert run(ROOT, (GREY, fill), (GRAY, WRITE), (GRAY, LOOK_UP)) == [None, None, found]
    assert run(tmp_path, (GRAY, LOOK_UP), (GRAY, WRITE)) == [found, None]
    assert "former_keys" not in json.loads(hashes[""]["$schema"])["fields"]["cans"]
    assert run(ROOT, (GRAY, LOOK_UP), (GREY, f"self.cans[Color.{member}]")) == [found, 5]
