"""How commands end: with their own exit code, or with that of what ended them."""

import os
import sys
from collections.abc import Callable
from typing import Final

from util.program_name import as_typed

REFUSED: Final = 2
INTERRUPTED: Final = 130
PIPE_CLOSED: Final = 141
"""As the shell names the end of a program by SIGINT, and by SIGPIPE."""


def exit_code_of(do: Callable[[], int], *refusals: type[Exception]) -> int:
    """Do it; what it returns, when all of its output is written. `refusals` are said on standard error."""
    try:
        code = do()
        sys.stdout.flush()
    except refusals as error:
        sys.stderr.write(f"{as_typed(str(error))}\n")
        return REFUSED
    except KeyboardInterrupt:
        return INTERRUPTED
    except BrokenPipeError:  # whoever read the output has seen enough: what is still to be written goes nowhere
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return PIPE_CLOSED
    return code
