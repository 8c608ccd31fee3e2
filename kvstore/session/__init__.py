"""Clients' connections without their sockets: what a connection knows, what its node answers, and the order of answers.

```python
session = Session(id=1, node=node, address="127.0.0.1:5000", password=None)
session.receive(b"PING\\r\\nINCR visits\\r\\n")
for number, call in session.calls():  # [(1, Call(db=0, protocol=2, arguments=("INCR", "visits")))]
    session.answer(number, batch.execute(call))
session.outgoing()  # b"+PONG\\r\\n:1\\r\\n"
```

`Session` says when to call what; `node.py` is the port behind which a node says of itself what only it knows.
"""
