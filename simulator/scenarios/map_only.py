"""The refusal of a user's machine by the commands whose clients send only gets and puts."""

import os

from simulator.scenarios.loading import ConfigError
from util.installation import document
from util.program_name import command


def require_no_machine() -> None:
    """Raise ConfigError if the environment names a machine, so that nobody takes a test of the map for one of it."""
    if name := os.environ.get("RAFT_MACHINE"):
        raise ConfigError(
            f"RAFT_MACHINE is {name}, but this command runs only the key-value map. Unset the variable to test the "
            f"map. To run your machine, use '{command()} play', or `explore` and `VirtualCluster` of "
            f"`typed_raft.testing`; see {document('tutorial-machine.md')}."
        )
