"""Records take a part of what the container allows, and not of what the machine has, if that is more."""

from pathlib import Path

import pytest

from server import resources


@pytest.mark.parametrize(
    ("limits", "expected"),
    [
        (["1000000000\n"], 400_000_000),
        (["max\n"], None),
        ([], None),
        ([None, "500000000\n"], 200_000_000),
        (["9223372036854771712\n"], None),
    ],
)
def test_the_limit_is_that_of_the_container_if_there_is_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, limits: list[str | None], expected: int | None
) -> None:
    paths = [tmp_path / str(number) for number in range(2)]
    monkeypatch.setattr(resources, "_LIMITS", ())
    machine = resources.memory_limit()
    for path, text in zip(paths, limits, strict=False):
        if text is not None:
            path.write_text(text)
    monkeypatch.setattr(resources, "_LIMITS", paths)
    assert resources.memory_limit() == (machine if expected is None else expected)
