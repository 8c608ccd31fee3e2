"""The places of a request trace's records in their trails."""

from pathlib import Path

from audit.decoding.contents import content_of
from audit.reading.directory import read
from audit.reading.merge import merged
from audit.timeline.request_trace import RequestTrace
from tests.audit.trails import Replica


def places_in(story: RequestTrace, directory: Path, cluster: tuple[Replica, ...]) -> list[str]:
    for replica in cluster:
        replica.write(directory)
    order = [(located, content_of(located.record)) for located in merged(read(directory))]
    for located, content in order:
        story.has(located, content)
    story = story.again()
    return [located.place for located, content in order if story.has(located, content)]


def last_place(replica: Replica) -> str:
    return f"{replica.node}.jsonl:{len(replica.records)}"
