"""Generated conversations: clients of a failing cluster must get the replies that one healthy node gives.

`programs` generates the requests, `play` sends them to both and compares, `faults` injects the failures, and
`exceptions` lists the documented differences. `busy` adds clients that never pause or that time out, and restarts of
their proxy. `python -m tests.conversations --help` runs any range of seeds.
"""
