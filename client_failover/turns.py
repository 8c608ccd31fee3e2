"""A limit on the connections that look for a node at the same time.

Without it, thousands of them delay each other until all take the node for frozen, and then start again together.
"""

from collections import Counter
from collections.abc import Callable, Hashable
from typing import Final, TypeAlias

from client_failover.attachment import Attachment
from client_failover.link import Steps

ATTACHING_MAX: Final = 64

Wake: TypeAlias = Callable[[], None]
"""A connection's callback, which also identifies it. It must arrange for a later `tick`, and not call that itself."""


class Turns:
    """The connections of one event loop that are attaching, and those that wait for it, in their order of arrival.

    Each login has a queue, and at most `attaching_max` turns. Half as many more are left for other logins, because a
    node delays its reply to a password that has been changed.
    """

    def __init__(self, attaching_max: int = ATTACHING_MAX) -> None:
        self._login_max: Final = attaching_max
        self._total_max: Final = attaching_max + (attaching_max + 1) // 2
        self._logins: Final[dict[Wake, Hashable]] = {}
        """The login of each connection that is attaching or waiting."""
        self._attaching: Final[set[Wake]] = set()
        self._counts: Counter[Hashable] = Counter()
        """The number of attaching connections of each login."""
        self._waiting: Final[dict[Hashable, dict[Wake, None]]] = {}

    def run(self, steps: Steps[None], node: Attachment, wake: Wake) -> Steps[None]:
        """Take the steps that make a new connection to a node, once it is that connection's turn."""
        try:
            while not self.enter(wake, node.state.profile.login):
                node.begin_outage()
                yield node.gives_up_at
            for deadline in steps:
                if node.link.is_paused:  # an application that does not read must not hold up the others
                    self.leave(wake)
                yield deadline
        finally:
            self.leave(wake)

    def enter(self, wake: Wake, login: Hashable = ()) -> bool:
        """Return True if it is this connection's turn. Otherwise `wake` is called when it is."""
        if wake not in self._logins:
            self._logins[wake] = login
            if len(self._attaching) < self._total_max and self._counts[login] < self._login_max:
                self._begin(wake)
            else:
                self._waiting.setdefault(login, {})[wake] = None
        return wake in self._attaching

    def leave(self, wake: Wake) -> None:
        """End a connection's turn, or its wait for one. The login with the fewest turns gets the next."""
        if wake in self._attaching:
            self._attaching.remove(wake)
            self._counts -= Counter([self._logins.pop(wake)])
            login = min(self._waiting, key=self._counts.__getitem__, default=None)
            if login is not None and self._counts[login] < self._login_max:
                self._end_wait(first := next(iter(self._waiting[login])))
                self._begin(first)
                first()
        elif wake in self._logins:
            self._end_wait(wake)
            del self._logins[wake]

    def _begin(self, wake: Wake) -> None:
        self._attaching.add(wake)
        self._counts[self._logins[wake]] += 1

    def _end_wait(self, wake: Wake) -> None:
        queue = self._waiting[login := self._logins[wake]]
        del queue[wake]
        if not queue:
            del self._waiting[login]
