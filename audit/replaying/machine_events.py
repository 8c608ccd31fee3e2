"""The comparison of a replayed machine with its recorded events. A follower sends no reply that could differ."""

from typing import Final

from actors.state_machine import StateMachine
from audit.reading.crashes import MACHINE_FAILED, describe_crash
from audit.reading.records import Event, Located, Took
from audit.replaying.divergence import Divergence
from audit.replaying.replay import Replay

_ACTOR: Final = "state_machine"


class MachineEvents:
    """Compares the recorded checksums of the state, and the recorded crashes, with the replay of the trail `node`."""

    def __init__(self, node: str, replay: Replay) -> None:
        self._node: Final = node
        self._replay: Final = replay
        self._handling: Located | None = None
        self._crashed: Final[set[str]] = set()
        if replay.machine is not None:
            replay.machine.on_crash = lambda crash, _: self._crashed.add(crash.request)

    def divergence(self, located: Located, *, is_replayed: bool) -> Divergence | None:
        """Note a record before the replay gets it. Return the difference that it shows, if any."""
        match located.record:
            case Took(actor=actor) if actor == _ACTOR:
                self._handling = located if is_replayed else None
                self._crashed.clear()
            case Event() as event if self._handling is not None and (found := self._difference(event)):
                return Divergence(node=self._node, at=located, handling=self._handling, expected=found[0], got=found[1])
            case _:
                pass
        return None

    def _difference(self, event: Event) -> tuple[str, str] | None:
        """Return what the replay has done and what the event says, if they differ."""
        machine, actor, fields = self._replay.machine, self._replay.actors.get(_ACTOR), event.fields
        if machine is None or not isinstance(actor, StateMachine):
            return None
        if event.event == MACHINE_FAILED and str(fields.get("request")) not in self._crashed:
            return f"`{fields.get('request')}` does not crash", describe_crash(fields)
        if event.event == "state.reached" and (checksum := machine.checksum(actor.state)) != fields.get("checksum"):
            has = f"after entry {fields.get('last')}, the state has the checksum"
            return f"{has} {checksum}, and is {actor.state!r}", f"{has} {fields.get('checksum')}"
        return None
