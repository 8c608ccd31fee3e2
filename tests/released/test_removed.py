"""The directory of a removed node is refused, unless the user asks for its incomplete data."""

from pathlib import Path

from tests.released.archives import unpack
from typed_raft.command import main


def test_directory_of_a_removed_node_is_read_only_as_incomplete(tmp_path, capsys) -> None:
    unpack(Path(__file__).with_name("removed_1.tar.xz"), tmp_path)
    old, new = str(tmp_path / "data"), str(tmp_path / "new")
    for words in ["recover", old, "--yes"], ["restore", "--from", old, new]:
        assert (main(words), "was removed" in capsys.readouterr().err) == (2, True)
    assert main(["restore", "--from", old, "--incomplete", new]) == 0
