"""Bugs by which a function library keeps its variables for too long, or not long enough."""

from functools import partial
from typing import Final

from tests.mutants.mutant import Mutant

_mutant: Final = partial(Mutant, situation="libraries")

LIBRARIES: Final = (
    _mutant(
        name="library-outlives-an-undone-call",
        file="kvstore/lua/runner.py",
        right="if is_undone:",
        wrong="if False:",
        bug="A library keeps its variables although a call's writes were rolled back.",
        shows="A variable holds a value that its key never had.",
    ),
    _mutant(
        name="library-outlives-its-term",
        file="kvstore/store/actor.py",
        right="        self._scripts.libraries.clear()\n",
        wrong="",
        bug="A node that leads again has the variables of its earlier term.",
        shows="A variable has missed the calls that another leader has run.",
    ),
    _mutant(
        name="library-outlives-its-reloading",
        file="kvstore/commands/scripting/functions.py",
        right="_replace(context, old, new, [name])",
        wrong="_replace(context, old, new, [])",
        bug="FUNCTION LOAD REPLACE with the same code keeps the variables.",
        shows="The first call of a library that was just loaded remembers earlier ones.",
    ),
    _mutant(
        name="library-forgets-its-variables",
        file="kvstore/lua/functions.lua",
        right="instances[digest] or {",
        wrong="{",
        bug="Each call runs its library's code again.",
        shows="A counter in a variable never gets beyond 1.",
    ),
    _mutant(
        name="library-resets-its-whole-interpreter",
        file="kvstore/lua/functions.lua",
        right="instances[digest] = nil",
        wrong="instances = {}",
        bug="The reset of a library also resets those that share its interpreter.",
        shows="A counter in a variable begins anew after another library's aborted call.",
    ),
    _mutant(
        name="library-leaves-its-json-settings",
        file="kvstore/lua/sandbox.lua",
        right="    json_settings[name] = nil\n",
        wrong="",
        bug="The settings of cjson stay in the interpreter after a call.",
        shows="The first call of a library finds the settings of the interpreter's previous call.",
    ),
)
