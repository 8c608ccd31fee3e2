"""Pipelines that mix simple commands with others, each as a function of its length."""


def _every(step: int, others: list[str], simple: str):
    return lambda count: [line for at in range(1, count + 1) for line in ([simple] if at % step else others)]


MIXES = {
    "other read last": lambda count: [*["GET a"] * count, "LRANGE list 0 1"],
    "other read first": lambda count: ["LRANGE list 0 1", *["GET a"] * count],
    "other write last": lambda count: [*["SET a 1"] * count, "PUBLISH news x"],
    "alternating": _every(2, ["ZADD board 1 ann"], "SET a 1"),
    "local commands": _every(20, ["PING"], "SET a 1"),
    "changes of state": _every(20, ["SELECT 0"], "GET a"),
    "errors": _every(20, ["GET"], "INCR a"),
    "transactions": _every(20, ["MULTI", "INCR n", "EXEC"], "SET a 1"),
}
