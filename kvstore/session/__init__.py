"""Client sessions without sockets: per-connection state, locally handled commands, and the order of replies.

```python
session = Session(id=1, node=node, address="127.0.0.1:5000", password=None)
session.receive(b"PING\\r\\nINCR visits\\r\\n")
for number, call in session.calls():  # [(1, Call(db=0, protocol=2, arguments=("INCR", "visits")))]
    session.answer(number, batch.execute(call))
session.outgoing()  # b"+PONG\\r\\n:1\\r\\n"
```

`Session` documents the calling sequence. `NodePort` supplies the information that only the node has.
"""
