"""The socket of `node.py`, and the hello that it sends before it imports the actors.

After its hello, a replica stays silent for seconds, because its peers may start late. Python needs a large part of that
time to import the actors, so the two overlap. Keep the imports of this module and of `options` cheap.
"""

import argparse
import os
import signal
from dataclasses import dataclass, field
from socket import socket
from typing import Final

from actors.machines.errors import MachineError
from actors.runtime.clock import now
from actors.runtime.udp import bound_socket
from actors.settings import SettingsError
from messages.codec import encode, stamped
from messages.ids import NOBODY, Instant
from messages.wire import Hello
from node_process.options import arguments, options_from
from trail.errors import TrailError
from util.log_stream import open_standard_streams
from util.program_name import command
from util.terminal import show_any_character

STOP_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT)
"""The signals that stop a node. They are blocked before any thread starts, so only the main thread receives them."""

OVERLAP_MAX_S: Final = 2.0
"""The most seconds of imports that count as waiting. They take the CPU from a late peer, which then needs the rest."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Link:
    """A replica's socket to the simulator. Datagrams wait in it until the actors run."""

    bound: socket = field(default_factory=bound_socket)
    hello_sent_at: Instant | None = None
    """The time of a hello that was sent ahead of the actors. The `Hello` of Consensus is then only recorded."""

    def silent_since(self) -> Instant:
        """Return the time from which Consensus counts its wait for the peers: the hello, unless that is long ago."""
        return now() if self.hello_sent_at is None else max(self.hello_sent_at, Instant(now() - OVERLAP_MAX_S))


def parse_command_line(argv: list[str], *, is_script: bool) -> argparse.Namespace:
    """Prepare the standard streams, and parse the command line; exit with a usage error if it is invalid."""
    open_standard_streams()
    show_any_character()  # --help names files of this installation
    return arguments(argv, "node.py" if is_script else f"{command()} node")


def say_hello(argv: list[str], *, is_script: bool) -> Link | None:
    """Send the hello now, and return its link. Return None if the replica may still refuse to start.

    That is so with an invalid setting, and with a data directory, which may be damaged or belong to a running process.
    """
    try:
        options = options_from(parse_command_line(argv, is_script=is_script), os.environ)
        if options.data is not None:
            return None
        options.load_machine("")
        for number in STOP_SIGNALS:
            signal.signal(number, lambda *_: os._exit(0))  # there is nothing to stop or to flush yet
        bound = bound_socket()
        hello = Hello(src=options.me, dst=NOBODY, leader=NOBODY)
        bound.sendto(stamped(encode(hello), 1), (bound.getsockname()[0], options.port))
    except SettingsError, MachineError, TrailError, OSError:  # the start that follows meets it again, and reports it
        return None
    return Link(bound=bound, hello_sent_at=now())
