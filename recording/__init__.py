"""Instrumentation wrappers that record a replica's actor messages and port calls in the audit trail.

`wire_recorded` wraps any runtime in a `RecordingRuntime`, and the ports in recording ports, without the actors or the
runtime being aware of it. The trail gets every delivered message, in order, and every outgoing port call, each with the
delivery that caused it.

Even the stored state arrives as a message, `Restored`, so a replay needs no disk.
"""

from recording.ports import RecordingDatagrams, RecordingStorage
from recording.recorder import Cause, Recorder
from recording.replica import wire_recorded
from recording.runtime import RecordingRuntime
from recording.source import source_digest

__all__ = [
    "Cause",
    "Recorder",
    "RecordingDatagrams",
    "RecordingRuntime",
    "RecordingStorage",
    "source_digest",
    "wire_recorded",
]
