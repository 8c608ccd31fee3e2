"""What a mutant is."""

from __future__ import annotations

from dataclasses import dataclass

from simulator.scenarios.events import Event


@dataclass(frozen=True, slots=True, kw_only=True)
class Edit:
    """In `file`, `wrong` takes the place of `right`, which stands there once."""

    file: str
    right: str
    wrong: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Mutant(Edit):
    """An edit that is a bug."""

    name: str
    bug: str
    """What is wrong, as who made the mistake would have it."""
    shows: str
    """In which execution it shows, and what breaks then."""
    of_members: bool = False
    """Whether only clusters have this bug whose members come and go."""
    needs: type[Event] | None = None
    """What has to happen for this bug to show, and happens in few scenarios."""
    situation: str | None = None
    """The rare situation that is drawn for bugs like this one, by its name in `SITUATIONS`, or `redis`."""
    also: tuple[Edit, ...] = ()
    """Where the same is checked once more, which would hide the bug."""


def scenarios_for(mutant: Mutant) -> str:
    """Which scenarios are played: only those in which this bug can show, as `tests.mutants.trial` calls them."""
    if mutant.situation is not None:
        return mutant.situation
    if mutant.needs is not None:
        return str(mutant.needs.__struct_config__.tag)
    if mutant.of_members:
        return "members"
    return "any" if mutant.file.startswith(("actors/", "messages/")) else "redis"


def mutated(edit: Edit, text: str) -> str:
    """The text of its file with the bug in it."""
    count = text.count(edit.right)
    assert count == 1, f"{edit.file} holds {count} times: {edit.right}"
    return text.replace(edit.right, edit.wrong)
