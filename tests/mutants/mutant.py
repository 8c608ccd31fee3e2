"""The definition of a mutant."""

from dataclasses import dataclass
from pathlib import Path

from simulator.scenarios.events import Event


@dataclass(frozen=True, slots=True, kw_only=True)
class Edit:
    """A replacement of `right`, which occurs once in `file`, by `wrong`."""

    file: str
    right: str
    wrong: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Mutant(Edit):
    """An edit that is a bug."""

    name: str
    bug: str
    """The mistake in the code."""
    shows: str
    """The execution in which the bug shows, and what breaks."""
    of_members: bool = False
    """Whether the bug needs membership changes."""
    needs: type[Event] | None = None
    """A rare event that the bug needs."""
    situation: str | None = None
    """The rare situation that is generated for bugs like this one, by its name in `SITUATIONS` or in `trial.py`."""
    played_by: str | None = None
    """For a bug in the proxy, the kind of runs in `tests.conversations` that replaces the explorer's scenarios."""
    also: tuple[Edit, ...] = ()
    """Edits that remove a second check, which would hide the bug."""


def scenarios_for(mutant: Mutant) -> str:
    """Return the kind of scenarios in which this bug can show, as `tests.mutants.trial` names them."""
    if mutant.situation is not None:
        return mutant.situation
    if mutant.needs is not None:
        return str(mutant.needs.__struct_config__.tag)
    if mutant.of_members:
        return "members"
    return "any" if mutant.file.startswith(("actors/", "messages/")) else "redis"


def mutated(edit: Edit, text: str) -> str:
    """Return the text of the file with the edit applied."""
    count = text.count(edit.right)
    assert count == 1, f"{edit.file} holds {count} times: {edit.right}"
    return text.replace(edit.right, edit.wrong)


def mutated_files(mutant: Mutant, root: Path) -> dict[str, str]:
    """Return the text of each file under `root` that the mutant changes, with all its edits applied."""
    texts: dict[str, str] = {}
    for edit in (mutant, *mutant.also):
        texts[edit.file] = mutated(edit, texts.get(edit.file) or (root / edit.file).read_text("utf-8"))
    return texts
