"""The situations: coroutines that get a settled cluster, inject faults, and read back what must have survived.

A situation passes only by returning a `Proof` of what it has seen, and raises `NotReachedError` if it is abandoned. It
never fails a replica for its messages to peers. Failures come from the run, which checks every reply to a client.
"""
