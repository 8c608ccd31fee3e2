"""The kinds of generated runs, by name. Each function plays one seed."""

from typing import Final

from tests.conversations import outages, play, restores, rough, tasks

PLAYS: Final = {
    "conversations": play.play,
    "outages": outages.play,
    "restores": restores.play,
    "rough": rough.play,
    "tasks": tasks.play,
}
