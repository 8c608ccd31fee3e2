"""What the commands of Redis do: from committed records and a call to changes and an answer. Raft is not known here.

```python
keyspace = Keyspace()  # on every replica; `apply` takes the records of a snapshot, too, in the order of their names

batch = Batch(keyspace, index=17, now_ms=now_ms)  # on the leader, for the entry with this index
text = batch.execute(Call(db=0, protocol=2, arguments=("INCR", "visits")))  # ":1\\r\\n", sent once it is committed
batch.changes  # (("k/0.0/visits", "s17::1"),), which is what the entry says; () when all were reads
batch.failures  # bugs, to be audited

keyspace.apply(batch.changes)  # on every replica, when the entry is committed, before the next batch begins
keyspace.expired(now_ms, 1000)  # names whose records the leader removes by changes `(name, None)`
keyspace.take_garbage(1000)  # names that the snapshot on disk need not have any more
```

`table.py` says which commands there are, `records.py` what the records mean.
"""
