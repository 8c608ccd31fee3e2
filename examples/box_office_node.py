"""The gunicorn configuration of `box_office.py`: the master process runs one node for all of its workers."""

import os
from contextlib import ExitStack
from typing import Protocol

from seat_reservation import Theatre

import typed_raft


class Master(Protocol):
    """The master process. It holds the node, because a reload executes this file again."""

    node: ExitStack


def on_starting(master: Master) -> None:
    """Start the node before the first worker."""
    node = typed_raft.Node(
        os.environ["DATA"], address=os.environ["NODE"], cluster=os.environ["STORE"], objects=[Theatre]
    )
    master.node = ExitStack()
    master.node.enter_context(node)


def on_exit(master: Master) -> None:
    """Stop the node after the last worker."""
    master.node.close()
