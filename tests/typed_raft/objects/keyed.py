"""A class that runs a test's statements with a key. The node reads ahead the entries whose keys are arguments."""

import os
import sys
from typing import Any

from typed_raft import Map, Replicated, SortedMap, command, query


class Keyed(Replicated):
    texts: Map[str, str]
    ranks: SortedMap[int, int]
    count: int = 0

    @command
    def run(self, key: str, code: str) -> Any:
        return self._run(key, code)

    @query
    def peek(self, key: str, code: str) -> Any:
        return self._run(key, code)

    def _run(self, key, code):
        names = {"self": self, "KEY": key, "result": None, "os": os, "sys": sys}
        exec(compile(code, "<statement>", "exec"), names)  # tracebacks of "<string>" show the code of `python -c`
        return names["result"]
