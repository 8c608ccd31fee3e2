"""The students of a Gradescope export, whose folders are named only by number."""

from pathlib import Path
from typing import Final, Literal

import msgspec
import yaml

from simulator.scenarios.loading import ConfigError
from util.presence import is_file

METADATA: Final = "submission_metadata.yml"


class _Submission(msgspec.Struct):
    submitters: list[dict[str, object]] | Literal[""] = msgspec.field(name=":submitters", default="")
    """Ruby's nil is read as an empty text."""


def students_in(folder: Path) -> dict[str, list[dict[str, str]]]:
    """Return the `name`, `sid` and `email` of the students of each submission. Raises ConfigError."""
    if not is_file(path := folder / METADATA):
        return {}
    try:
        # This loader builds no objects, ignores Ruby's tags, and keeps an ID such as 007 as text.
        content = yaml.load(path.read_bytes(), yaml.CBaseLoader)  # noqa: S506
        submissions = msgspec.convert(content or {}, dict[str, _Submission])
    except (yaml.YAMLError, msgspec.ValidationError) as error:
        reason = " ".join(str(error).split())
        raise ConfigError(f"{METADATA} is not Gradescope's YAML in UTF-8: {reason}. Export it again.") from None
    return {
        name: [{key.removeprefix(":"): str(value) for key, value in who.items()} for who in each.submitters or ()]
        for name, each in submissions.items()
    }
