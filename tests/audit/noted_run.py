"""A recorded cluster whose actor states were captured while it ran, for the time travel tests."""

from collections.abc import Callable, Mapping
from pathlib import Path
from types import MethodType
from typing import Final

import pytest

from audit.reading.directory import NodeTrail, Trails, read
from audit.reading.records import Took
from audit.replaying.inspection import Plain, state_of
from messages.ids import NodeId
from recording.runtime import Tap
from tests.audit.stories import Story

Delivery = tuple[str, str, int]
"""A replica, one of its actors, and the number of a delivery to it."""


class NotedRun:
    """One seed's story; `noted` holds what each actor remembered after each delivery, `trails` what was recorded."""

    def __init__(
        self, directory: Path, seed: int = 3, *, seconds: float = 8.0, changes: Mapping[str, int] | None = None
    ) -> None:
        self.directory: Final = directory
        self.noted: Final[dict[Delivery, Plain]] = {}
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(Tap, "take", self._noting(Tap.take))
            self._story: Final = Story(directory, seed, size=3, clients=3, changes=changes)
            self._story.quiet(seconds / 2)
            self._story.trouble(seconds / 2)
        self._story.cluster.close()
        self.trails: Final[Trails] = read(directory)

    def trail(self, name: str) -> NodeTrail:
        """Return the trail of one replica."""
        (found,) = [trail for trail in self.trails.nodes if trail.name == name]
        return found

    def deliveries(self, name: str, actor: str) -> list[Took]:
        """What an actor took, as recorded."""
        records = [located.record for located in self.trail(name).records]
        return [record for record in records if isinstance(record, Took) and record.actor == actor]

    def _noting(self, take: Callable[[Tap, object], None]) -> Callable[[Tap, object], None]:
        """Wrap the handler to capture the actor's state after each message."""

        def noting(tap: Tap, told: object) -> None:
            take(tap, told)
            handle = tap._handle
            assert isinstance(handle, MethodType), "an actor's"
            node, actor = tap._recorder.node, tap._name
            self.noted[node, actor, tap._taken] = self._state(node, handle.__self__)

        return noting

    def _state(self, node: str, actor: object) -> Plain:
        """Read the state through the recording ports, which would otherwise hide it."""
        state = state_of(actor)
        if type(actor).__name__ == "LogStore":
            assert isinstance(state, dict)
            return {**state, "storage": state_of(self._story.cluster.nodes[NodeId(node)].storage)}
        return state
