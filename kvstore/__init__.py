"""The Redis application on top of the Raft log: the gateway serves clients, and the store executes their commands.

Four fast paths give the same results as the steps in `docs/architecture.md`, with less work. In the gateway,
`start_single` takes a connection's only request, and `plain_output` its reply. In the executor, `execute_simple` runs
the simple commands that begin a batch, and if they are all plain `SET`s, two or more, `_set_all` replaces `set_`.
"""
