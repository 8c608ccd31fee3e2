"""The Redis serialization protocol (RESP): a request parser and reply encoders. Bytes are held as Latin-1 strings.

```python
requests = RequestParser().receive(b"*2\\r\\n$3\\r\\nGET\\r\\n$1\\r\\nk\\r\\n", Limits())  # [["GET", "k"]]
reply = replies.bulk("hello").encode("latin-1")
```
"""
