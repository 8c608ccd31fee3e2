"""A trail with any damage is read as far as possible, the damage is reported, and nothing raises."""

import contextlib
import io
import tempfile
from pathlib import Path
from random import Random
from typing import Final

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from audit.__main__ import main
from tests.audit.small_run import small_run
from tests.sizes import sized
from tests.storage.places import IN_MEMORY

COMMANDS: Final = (
    ("summary",),
    ("timeline",),
    ("timeline", "--mid", "M1"),
    ("timeline", "--term", "1", "--json"),
)


def _contents() -> dict[str, bytes]:
    with tempfile.TemporaryDirectory() as directory:
        small_run(Path(directory))
        return {path.name: path.read_bytes() for path in sorted(Path(directory).iterdir())}


CONTENTS: Final = _contents()


def damaged(content: bytes, seed: int, count: int) -> bytes:
    """Some bytes changed, cut out, doubled or put in."""
    random = Random(seed)
    changed = bytearray(content)
    for _ in range(count):
        begin = random.randrange(len(changed))
        end = min(begin + random.randint(1, 40), len(changed))
        match random.randrange(4):
            case 0:
                changed[begin] ^= 1 << random.randrange(8)
            case 1 if end - begin < len(changed):
                del changed[begin:end]
            case 2:
                changed[begin:begin] = changed[begin:end]
            case _:
                changed[begin:begin] = random.choice([b"\n", b"\0" * 8, b"{", b'"', b"9", b"\xff"])
    return bytes(changed)


def outcome(directory: str, command: str, *options: str) -> tuple[int, str]:
    """The exit code of a command over the files there, and what it said on stderr."""
    complaints = io.StringIO()
    with contextlib.redirect_stdout(io.StringIO()), contextlib.redirect_stderr(complaints):
        return main([command, directory, *options]), complaints.getvalue()


@pytest.mark.sweep
@given(st.integers(0, 10**9), st.sampled_from(sorted(CONTENTS)), st.integers(1, 4))
@example(seed=1418776, name="0003.jsonl", count=1)  # the last line loses its end
@settings(max_examples=sized(150), deadline=None)
def test_random_audit_trail_damage_is_reported_and_never_raises(seed: int, name: str, count: int) -> None:
    changed = damaged(CONTENTS[name], seed, count)
    is_whole = CONTENTS[name] in {changed, changed + b"\n"}  # a process may be killed before it writes the last end
    with tempfile.TemporaryDirectory(dir=IN_MEMORY) as directory:
        for each, content in (CONTENTS | {name: changed}).items():
            (Path(directory) / each).write_bytes(content)
        for arguments in COMMANDS:
            code, complaints = outcome(directory, *arguments)
            assert code in {0, 1}
            assert "Traceback" not in complaints
            if arguments == ("timeline",):
                assert (name in complaints) is not is_whole, "the changed file is named"
