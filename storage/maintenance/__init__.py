"""The detection and repair of damaged or lost files.

A scrub reads every log entry and snapshot record, on Linux past the page cache. It also checks the database's
structure, unless that is locked, and rewrites a damaged `node.json` or `JOURNAL`. If syncs take 100 ms or more, it adds
none, and verifies the WAL only through the page cache.

A node repairs damaged files from its memory, not from a peer. That needs no change to Raft, and works for one node too.
`kvstore/store/digest.py` explains how replicas compare their data while clients write.
"""
