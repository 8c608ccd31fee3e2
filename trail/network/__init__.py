"""The network trail: the traffic between replicas and clients under the simulator, for any replica program.

`events` defines the format for writer and reader; `docs/trail.md` documents it. This package imports no replica code.
"""
