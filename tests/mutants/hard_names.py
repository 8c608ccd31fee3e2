"""Bugs in the gateway's own commands, and in the conversion of text to a reply."""

from typing import Final

from tests.mutants.mutant import Mutant

_COMMANDS: Final = "kvstore/connections/diagnostics/commands.py"

HARD_NAMES: Final = (
    Mutant(
        name="info-is-not-converted",
        file=_COMMANDS,
        right='from_text("\\r\\n".join(texts))',
        wrong='"\\r\\n".join(texts)',
        bug="The text of INFO enters the reply as it is.",
        shows="INFO fails at a node that has a name outside Latin-1.",
        situation="hard_names",
    ),
    Mutant(
        name="info-raises",
        file=_COMMANDS,
        right="sections.setdefault(name, {}).update(fields)",
        wrong="sections[name.upper()].update(fields)",
        bug="INFO raises an exception, which a real node survives.",
        shows="Any INFO fails.",
        situation="hard_names",
    ),
)
