"""An imitation of a process that has reached its limit of threads."""

import threading
from unittest.mock import patch


def no_new_threads():
    """Return a context in which starting a thread fails as it does under `ulimit -u`."""
    return patch.object(threading.Thread, "start", side_effect=RuntimeError("can't start new thread"))
