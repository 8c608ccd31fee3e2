"""Journal texts for the events that disturb machines and disks."""

from __future__ import annotations

from simulator.scenarios.events import Buffers, DiskError, DiskFault, DiskFlip, DiskFull, DiskHang, LateTimers, Slow
from simulator.scenarios.ids import NodeId


def describe_disturbance(event: Slow | LateTimers | Buffers) -> str:
    """Return the journal line for an event that slows actors, delays timers or limits socket buffers."""
    match event:
        case Slow():
            who = "actors wait" if event.actor == "any" else f"each {event.actor} waits"
            return f"before {event.rate:.0%} of all messages, {who} up to {event.max_ms:g} ms from now on"
        case LateTimers():
            return f"timers fire up to {event.max_ms:g} ms late from now on"
        case Buffers():
            return f"a socket holds {event.datagrams or 'any number of'} datagrams of replicas from now on"


def describe_disk_fault(name: NodeId, event: DiskFault) -> str:
    """Return the journal line for a fault on the disk of replica `name`."""
    disk = f"the disk of {name}"
    match event:
        case DiskFull():
            return f"{disk} is full from now on"
        case DiskError():
            return f"{disk} reports an error from now on"
        case DiskHang():
            return f"{disk} hangs from now on"
        case _:
            what = "a bit is flipped" if isinstance(event, DiskFlip) else "data is written to the wrong place"
            return f"on {disk}, {what}"
