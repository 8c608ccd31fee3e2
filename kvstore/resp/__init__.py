"""The Redis serialization protocol: bytes to requests, and answers to text, a character a byte.

```python
requests = Requests().receive(b"*2\\r\\n$3\\r\\nGET\\r\\n$8\\r\\ngreeting\\r\\n", Limits())  # [["GET", "greeting"]]
answer = answers.bulk("hello").encode("latin-1")
```
"""
