"""The text with which a test in virtual time fails."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from actors.machines.machine import VARIABLE, Machine
from simulator.virtual.user_machine import SOUND
from simulator.virtual.world.result import Finding
from util.program_name import quoted

TRAIL_PREFIX: Final = "typed-raft-trail-"


def findings_text(findings: Sequence[Finding]) -> str:
    """Describe the first finding, of which the others are consequences; empty if there is none."""
    if not findings:
        return ""
    first = findings[0]
    return as_sentence(first.sentence) if first.rule == SOUND else f"{first}."


def as_sentence(text: str) -> str:
    """Give `text` a capital and a full stop."""
    return f"{text[0].upper()}{text[1:]}."


def trail_note(trail: Path, machine: Machine | None) -> str:
    """Say how to look at a trail."""
    variable = "" if machine is None else f"{VARIABLE}={machine.name} "
    commands = (f"\n  {variable}typed-raft audit {each} {quoted(trail)}" for each in ("summary", "page", "verify"))
    return f"To read, draw and replay its trail:{''.join(commands)}"
