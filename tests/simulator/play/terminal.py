"""`typed-raft play` at a pseudo-terminal."""

import os
import re
import select
import subprocess
import sys
from contextlib import contextmanager

from tests.documents import DOCS

PLAY = (sys.executable, "-m", "typed_raft", "play")
ENVIRONMENT = os.environ | {"PYTHONPATH": str(DOCS.parent), "TERM": "dumb", "INPUTRC": os.devnull, "BROWSER": "true"}
HANG_S = 120


@contextmanager
def terminal(*options):
    """Yield the process, and a function that types keys, waits for a pattern, and returns what was printed.

    Its attribute `greeting` is the text before the first prompt.
    """
    ours, theirs = os.openpty()
    login = "import os, sys; os.login_tty(0); os.execv(sys.argv[1], sys.argv[1:])"

    def press(keys, pattern, *, repeats=False):
        os.write(ours, keys.encode())
        seen, silent_s = b"", 0
        while not re.search(pattern.encode(), seen, re.DOTALL):
            assert silent_s < HANG_S, seen
            if select.select([ours], [], [], 1)[0]:
                seen += os.read(ours, 65536)
            else:
                silent_s += 1
                if repeats:  # Python misses a signal between readline's output and its wait for a key
                    os.write(ours, keys.encode())
        return seen.decode(errors="replace")

    with subprocess.Popen([sys.executable, "-c", login, *PLAY, *options], stdin=theirs, env=ENVIRONMENT) as process:
        try:
            press.greeting = press("", "raft> ")
            yield process, press
        finally:
            process.kill()
            os.close(ours)
            os.close(theirs)
