"""The lines that `audit timeline` prints."""

from pathlib import Path

import pytest

from audit.__main__ import main


def shown(capsys: pytest.CaptureFixture[str], directory: Path, *arguments: str) -> list[str]:
    assert main(["timeline", str(directory), *arguments]) == 0
    return capsys.readouterr().out.splitlines()
