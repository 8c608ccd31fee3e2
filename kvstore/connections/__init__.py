"""Client connections without sockets: per-connection state, locally handled commands, and the order of replies.

```python
client = ClientConnection(id=1, node=node, address="127.0.0.1:5000", password=None)
client.receive(b"PING\\r\\nINCR visits\\r\\n")
for number, call in client.calls():  # [(1, Call(db=0, protocol=2, arguments=("INCR", "visits")))]
    client.answer(number, batch.execute(call))
client.outgoing()  # b"+PONG\\r\\n:1\\r\\n"
```

`ClientConnection` documents the calling sequence. `NodePort` supplies the information that only the node has.
"""
