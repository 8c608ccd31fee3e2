"""The proxy's own login at a scripted node."""

import asyncio

from client_failover.nodes import NodeList
from typed_raft.proxy import watcher


class Node:
    """A connection that names another member after a login with `new`. Its tenth check sets `is_over`."""

    is_attached = True

    def __init__(self) -> None:
        self.logins, self.checks, self.is_over = [], 0, asyncio.Event()

    async def call(self, *words: str) -> bytes:
        if words[0] == "AUTH":
            self.logins.append(words[2])
        if "new" not in self.logins:
            return b"-NOAUTH\r\n"
        return b"$3\r\nb:2\r\n" if words[1] == "NODES" else b"+OK\r\n"

    async def check(self) -> None:
        self.checks += 1
        if self.checks == 10:
            self.is_over.set()

    attach = check

    def close(self) -> None:
        pass


def test_rejected_login_is_repeated_once_the_password_file_has_changed(monkeypatch) -> None:
    node, nodes = Node(), NodeList([("a", 1)])
    monkeypatch.setattr(watcher, "CHECK_INTERVAL_S", 0)
    monkeypatch.setattr(watcher.RESOLVER, "prefetch", lambda _: None)
    monkeypatch.setattr(watcher.Watcher, "_connect", lambda *_: asyncio.sleep(0, node))
    watching = watcher.Watcher(nodes, None, lambda: ("default", "old" if node.checks < 5 else "new"), lambda _: None)

    async def watch() -> None:
        tasks = [asyncio.create_task(each) for each in (watching.run(), node.is_over.wait())]
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)

    asyncio.run(watch())
    assert (node.logins, nodes.addresses) == (["old", "new"], (("a", 1), ("b", 2)))
