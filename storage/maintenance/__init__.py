"""The detection and repair of damaged or lost files.

A scrub reads every log entry and snapshot record, on Linux past the page cache. It also checks the database's
structure, unless that is locked, and rewrites a damaged `node.json` or `JOURNAL`. If syncs take 100 ms or more, it adds
none, and verifies the WAL only through the page cache.
"""
