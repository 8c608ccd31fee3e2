"""A change of one byte in a trail is reported at exactly its record.

Without new checksums, whatever was changed is found by them. A forger makes them right again: then running the actors
again finds what was changed of what they did. What came from outside has no other witness than its effects.
"""

import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from typing import Final, NamedTuple

import pytest

from audit.__main__ import main
from audit.decoding.contents import Arrivals, content_of
from audit.reading.directory import Trails, read
from audit.reading.problems import Severity
from audit.reading.records import Located
from audit.rules.invariants import Rule
from audit.rules.verify import Verdict, verify
from messages.codec import Rejection
from messages.wire import Hello
from tests.audit import sealing, stories
from tests.sizes import sized

NEWLINE: Final = 10
SEEDS: Final = range(sized(3))
CHANGES: Final = sized(30, sample=10)
"""Number of changes per seed."""


class Change(NamedTuple):
    """A byte of a line, the first of which is 1, and what is put in its place."""

    file: str
    line: int
    place: int
    byte: int

    @property
    def where(self) -> str:
        return f"{self.file}:{self.line}"


class Trail:
    """A trail that can be changed, and is restored before the next change."""

    def __init__(self, directory: Path, scratch: Path) -> None:
        self.lines: Final = {path.name: sealing.lines(path) for path in sorted(directory.iterdir())}
        self.scratch: Final = scratch
        shutil.copytree(directory, scratch)

    def change(self, change: Change, write: Callable[[Path, list[bytes]], None]) -> Path:
        """The directory, with one byte changed and nothing else but, perhaps, checksums."""
        for file, lines in self.lines.items():
            sealing.write(self.scratch / file, lines)
        changed = self.lines[change.file].copy()
        changed[change.line - 1] = sealing.replaced(changed[change.line - 1], change.place, change.byte)
        write(self.scratch / change.file, changed)
        return self.scratch

    def changes(self, seed: int, where: Callable[[bytes], range], *, digits: bool = False) -> Iterator[Change]:
        """Bytes at random, from where `where` allows it in a line; another digit for a digit when `digits`."""
        random = Random(f"{seed} {digits}")
        allowed = range(ord("0"), ord("9") + 1) if digits else range(256)
        places = [
            (file, number, place)
            for file, lines in self.lines.items()
            for number, line in enumerate(lines, start=1)
            for place in where(line)
            if not digits or line[place] in allowed
        ]
        for file, number, place in random.sample(places, CHANGES):
            old = self.lines[file][number - 1][place]
            yield Change(file, number, place, random.choice([byte for byte in allowed if byte not in {NEWLINE, old}]))


@pytest.fixture(scope="module")
def trail(tmp_path_factory: pytest.TempPathFactory) -> Trail:
    directory = tmp_path_factory.mktemp("whole")
    stories.shortest(directory)
    return Trail(directory, tmp_path_factory.mktemp("changed") / "trails")


@pytest.fixture(scope="module")
def whole_trails(tmp_path_factory: pytest.TempPathFactory) -> Trails:
    """The same, read before anything is changed."""
    directory = tmp_path_factory.mktemp("unchanged")
    stories.shortest(directory)
    return read(directory)


def damages(directory: Path) -> list[str]:
    return [problem.place for problem in read(directory).problems if problem.severity is Severity.DAMAGE]


def whole(line: bytes) -> range:
    """Every byte of every line but the first, whose loss is that of all that it says of the replica."""
    return range(0) if line.startswith(b'{"record":"opened"') else range(len(line))


def told(line: bytes) -> range:
    """Select the bytes of messages between actors, and of port calls."""
    return range(0) if b'"by":null' in line else sealing.contents(line)


def from_outside(line: bytes) -> range:
    """Select the bytes of messages from the network, a timer or the wiring."""
    return sealing.contents(line) if b'"by":null' in line else range(0)


# --- without new checksums --------------------------------------------------------------------------------------


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("where", [sealing.contents, whole])
def test_audit_reports_a_changed_trail_byte_as_damage_at_exactly_its_line(
    where: Callable[[bytes], range], seed: int, trail: Trail
) -> None:
    for change in trail.changes(seed, where):
        assert damages(trail.change(change, sealing.write)) == [change.where], change


@pytest.mark.sweep
@pytest.mark.parametrize("digits", [False, True])
@pytest.mark.parametrize("where", [sealing.contents, whole])
def test_audit_verify_locates_trail_damage_and_reports_no_violation_for_it(
    where: Callable[[bytes], range], digits: bool, trail: Trail, capsys: pytest.CaptureFixture[str]
) -> None:
    """Another digit is another term or index, which rules would be broken by."""
    for change in trail.changes(7, where, digits=digits):
        assert main(["verify", str(trail.change(change, sealing.write))]) == 1
        output = capsys.readouterr().out
        assert (
            [line for line in output.splitlines() if line.startswith("DAMAGED")]
            == [line for line in output.splitlines() if line.startswith(f"DAMAGED  {change.where}: ")]
            != []
        )
        assert "divergence" not in output, change
        assert "BROKEN" not in output, change
        assert "Verdict: the trail is damaged; as far as it can be read, all held (" in output, change


def test_audit_still_checks_intact_records_after_a_damaged_trail_line(trail: Trail) -> None:
    """One damaged line hides nothing that its replica did later: here, that it led where another one did."""
    led = re.compile(rb'"event":"role.changed",.*"role":"leader",.*"term":(\d+)')
    files = {file: b"\n".join(lines) for file, lines in trail.lines.items()}
    leader, term = next((file, int(found[1])) for file, text in files.items() if (found := led.search(text)))
    file = next(file for file in files if file != leader)
    event = f'{{"record":"event","at":9.0,"clock":9999,"node":"{file[:4]}","event":"role.changed","level":"info"'
    leads = sealing.unsealed(f'{event},"actor":"consensus","role":"leader","term":{term}')
    directory = trail.change(Change(file, 1, 0, ord("{")), sealing.write)
    sealing.write_sealed(directory / file, [*trail.lines[file], leads])
    lines = sealing.lines(directory / file)
    lines[49] = sealing.replaced(lines[49], lines[49].index(b'"clock":') + len('"clock":'), ord("9"))
    sealing.write(directory / file, lines)
    assert damages(directory) == [f"{file}:50"]
    verdict = verify(read(directory))
    assert [each.rule for each in verdict.violations] == [Rule.ELECTION_SAFETY]


@pytest.mark.sweep
def test_audit_reports_a_changed_byte_in_the_first_line_of_a_trail_at_that_line(trail: Trail) -> None:
    for change in trail.changes(8, lambda line: range(len(line)) if b'"record":"opened"' in line[:20] else range(0)):
        directory = trail.change(change, sealing.write)
        assert damages(directory)[0] == change.where, change
        assert not verify(read(directory)).is_broken, change


# --- with new checksums -----------------------------------------------------------------------------------------


def reported(verdict: Verdict) -> list[str]:
    """Return the places of all records with damage or a divergence."""
    damaged = [problem.place for problem in verdict.trails.problems if problem.severity is Severity.DAMAGE]
    return [*damaged, *(divergence.at.place for divergence in verdict.divergences)]


@pytest.mark.parametrize("digits", [False, True])
@pytest.mark.parametrize("seed", SEEDS)
def test_audit_reports_a_forged_message_of_an_actor_at_exactly_its_record(
    seed: int, digits: bool, trail: Trail
) -> None:
    for change in trail.changes(seed, told, digits=digits):
        verdict = verify(read(trail.change(change, sealing.write_sealed)))
        assert reported(verdict) == [change.where], change
        assert verdict.code == 1


@pytest.mark.parametrize("digits", [False, True])
@pytest.mark.parametrize("seed", SEEDS)
def test_audit_reports_a_forged_external_message_at_its_first_effect_if_any(
    seed: int, digits: bool, trail: Trail, whole_trails: Trails
) -> None:
    """A logical clock stamp has no effect, and neither has an unused instant."""
    for change in trail.changes(seed, from_outside, digits=digits):
        changed = read(trail.change(change, sealing.write_sealed))
        before, after = record_at(change, whole_trails), record_at(change, changed)
        assert before is not None
        verdict = verify(changed)
        if places := reported(verdict):
            assert len(places) == 1
            file, number = places[0].rsplit(":", 1)
            assert file == change.file
            assert int(number) >= change.line, "nothing before it is to blame"
        elif after is not None:
            assert means(before) == means(after), "an undetected change must have no effect"


def record_at(change: Change, trails: Trails) -> Located | None:
    """The record in the line of a change, if it still is one."""
    records = (record for node in trails.nodes for record in node.records)
    return next((each for each in records if each.place == change.where), None)


def means(located: Located) -> object:
    """Return what the message means to its actor: datagrams without stamps, and timers without times."""
    content = content_of(located.record)
    if isinstance(content, Arrivals):
        return [each.message for each in content.datagrams if not isinstance(each.message, Hello | Rejection)]
    return type(content)
