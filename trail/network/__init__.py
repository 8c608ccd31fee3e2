"""The network's own trail: what passed between replicas and clients under the simulator, whoever the replicas are.

`events` is its format, once for those who write it and those who read it; `docs/trail.md` tells people. This package
knows no replica.
"""
