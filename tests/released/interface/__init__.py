"""The public interface of earlier releases, listed in `.txt` files. Never remove a line from them."""

from collections.abc import Iterable
from pathlib import Path


def released(kind: str) -> list[str]:
    return Path(__file__).with_name(f"{kind}.txt").read_text("utf-8").splitlines()


def save(kind: str, lines: Iterable[str]) -> None:
    Path(__file__).with_name(f"{kind}.txt").write_text("".join(f"{line}\n" for line in sorted(lines)), "utf-8")
