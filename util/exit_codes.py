"""Exit codes that all commands share."""

import os
import sys
from collections.abc import Callable
from typing import Final

from util.presence import describe_file_error
from util.secret_values import without_url_passwords

REFUSED: Final = 2
MUST_NOT_RUN: Final = 3
"""The code of a node that must not run again with its data directory, so that a service manager need not retry."""
INTERRUPTED: Final = 130
"""The shell's code for SIGINT."""
PIPE_CLOSED: Final = 141
"""The shell's code for SIGPIPE."""


def exit_code_of(do: Callable[[], int], *refusals: type[Exception]) -> int:
    """Run a command, flush its output and return its exit code.

    Errors of the types `refusals`, and those of a named file, go to standard error.
    """
    try:
        code = do()
        sys.stdout.flush()
    except refusals as error:
        sys.stderr.write(f"{without_url_passwords(str(error))}\n")
        return REFUSED
    except KeyboardInterrupt:
        return INTERRUPTED
    except BrokenPipeError:  # the reader closed the pipe: discard the rest, or the flush at exit fails again
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return PIPE_CLOSED
    except OSError as error:
        if error.filename is None:
            raise
        sys.stderr.write(f"{without_url_passwords(describe_file_error(error))}\n")
        return REFUSED
    return code
