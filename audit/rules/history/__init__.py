"""Checks of the client history: the requests, their replies, and whether the replies were correct.

    history = History(cluster)
    feed(merged(trails), history)
    history.conclude()
    history.violations, history.unchecked

A replica's trail shows when its socket reader received a request and when the reply was sent. That interval lies within
the one that the client saw, and a leader reads everything committed before its start, so each operation must be
linearizable within it.
"""

from audit.rules.history.observer import History

__all__ = ["History"]
