"""The limits by which a node's watchdog tells an actor that is busy from one that is stuck."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class WatchdogLimits:
    """The watchdog's interval, and the limits beyond which a detached actor counts as stuck, in seconds."""

    tick_s: float = 0.025
    blocked_s: float = 2.0
    """Maximum time for which a handler may use no CPU. It is measured on Linux only."""
    message_s: float = 60.0
    """Maximum time that a message may take, including its wait for the actor. This also bounds the actor's backlog."""

    def stuck(self, name: str, *, blocked_s: float, age_s: float) -> str:
        """Return the reason why the actor `name` counts as stuck, or "" if it does not.

        Its handler has used no CPU for `blocked_s` seconds, and its current message is `age_s` seconds old.
        """
        if blocked_s >= self.blocked_s:
            return f"the {name} has been blocked for {self.blocked_s:g} s"
        if age_s >= self.message_s:
            return f"the {name} has not finished a message within {self.message_s:g} s"
        return ""
