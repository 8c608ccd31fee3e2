"""The situations: coroutines that get a settled cluster, inject faults, and read back what must have survived.

A situation returns normally if it was played to its end, and raises `NotReachedError` otherwise. It never judges a
replica by its messages to peers. Failures come from the run, which checks every reply to a client.
"""
