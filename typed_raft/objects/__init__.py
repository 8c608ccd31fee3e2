"""Replicated objects: the classes that users derive from, and the process in which a node runs their methods.

Versions of a class never depend on a method's code: a migration declares the methods that it affects.

A call of another object is a timer in the receiver's keys, which the store writes with the sender's changes. A timer at
the sender would need a new data version, because an older leader would run it on the wrong object.

Further docstrings explain recursive types (`values.graphs`), the undo of nested commands (`execution.savepoints`), the
batching of calls (`kvstore.lookahead`), their order (`kvstore.keyspace.timer_order`), and watched queries
(`kvstore.store.written_fields`).
"""
