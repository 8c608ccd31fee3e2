"""The Redis command handlers, one module per command group. They know nothing of Raft.

A handler takes the execution context and the arguments, and returns the reply and the record changes. To add a command,
write its handler and add a row to the table at the end of the same module; `CONTRIBUTING.md` has the steps.

```python
keyspace = Keyspace()  # on every replica; `put` loads the records of a snapshot, sorted by name
batch = BatchExecutor(keyspace, index=17, now_ms=now_ms)  # on the leader, for the log entry with this index
reply = batch.execute(Call(db=0, protocol=2, arguments=("INCR", "visits")))  # ":1\\r\\n", sent after the commit
batch.changes  # (("k/0.0/visits", "s17::1"),): the content of the entry; () if all commands were reads
batch.failures  # unexpected exceptions, for the audit trail
keyspace.apply(batch.changes)  # on every replica, once the entry is committed and before the next batch begins
keyspace.expired(now_ms, 1000)  # record names that the leader deletes with the changes `(name, None)`
keyspace.take_garbage(1000)  # record names to delete from the snapshot on disk
```

`table.py` collects the rows of all modules, and `kvstore/keyspace/records.py` describes the record format.
"""
