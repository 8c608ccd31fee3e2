"""The pipes to a replica that exchanges lines."""

import os
import selectors
from io import FileIO

import pytest

from simulator.real.pipe_hub import _Pipes


@pytest.fixture
def ends():
    reading, writing = os.pipe()
    os.set_blocking(writing, False)
    with FileIO(reading) as reader, FileIO(writing, "w") as writer, selectors.DefaultSelector() as selector:
        yield _Pipes(writer, selector), reader, selector


def test_lines_for_a_paused_replica_wait_beyond_the_pipes_capacity_and_arrive_in_order(ends):
    pipes, reader, selector = ends
    lines = [b"%d" % number * 1000 for number in range(500)]
    for line in lines:
        pipes.send(line)
    received = reader.read(1 << 20)
    while selector.get_map():
        for key, _ in selector.select():
            key.data()
        received += reader.read(1 << 20)
    assert received.splitlines() == lines


def test_line_for_a_replica_that_has_closed_its_input_is_lost(ends):
    pipes, reader, selector = ends
    reader.close()
    pipes.send(b"{}")
    assert not selector.get_map()


def test_output_is_split_into_lines_wherever_its_chunks_end(ends):
    pipes, _, _ = ends
    for chunk in (b"a", b"b\nc\n", b"\nd", b"e"):
        pipes.hear(chunk)
    assert list(pipes.lines) == [b"ab\n", b"c\n", b"\n"]
