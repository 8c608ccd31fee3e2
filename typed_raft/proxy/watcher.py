"""The proxy's own connection to the cluster, for its readiness, its log, and the members' addresses."""

import asyncio
from collections import deque
from collections.abc import Callable
from contextlib import ExitStack, closing, suppress
from typing import Final, Never

from client_failover.frames import ReplySplitter, encode, text_of
from client_failover.identity import ASK_IDENTITY, ASK_INFO, ClusterIdentity, Sighting, identity_in, identity_in_info
from client_failover.nodes import SURVEY_S, NodeList, SocketAddress, address_text
from protocol.resp import notices
from protocol.resp.errors import ONLY_TLS
from typed_raft.driver.client_tls import ClientTls
from typed_raft.driver.resolver import RESOLVER, connect_by_name
from typed_raft.driver.sockets import describe
from util.log_message import Level, LogMessage

CHECK_INTERVAL_S: Final = 1.0
CHECK_TIMEOUT_S: Final = 4.0
POLL_TIMEOUT_S: Final = 3.0
"""Seconds of silence after which a node counts as unavailable. The proxy is not ready if all nodes do."""
RETRY_PAUSE_S: Final = 0.1
SURVEY_INTERVAL_S: Final = 10.0
LEADER_SEARCH_INTERVAL_S: Final = 5.0

_NO_SESSIONS: Final = (
    "That server has no client sessions, so a write that is in flight when it fails gets UNKNOWN. Give the proxy the "
    "addresses of the nodes, not that of another proxy."
)


class _UnfitError(Exception):
    """A node cannot serve clients."""


def _reason_for(error: Exception) -> str:
    return str(error) if isinstance(error, _UnfitError) else describe(error)


class Watcher:
    """The periodic checks of the nodes. `login` is used only to learn the members' addresses.

    With `follows_password`, `needs_password` is checked every second, instead of once for each node. While
    `has_clients` returns False, `nodes.current` follows the leader, because that moves no client.
    """

    def __init__(
        self,
        nodes: NodeList,
        tls: ClientTls | None,
        login: Callable[[], tuple[str, str]] | None,
        log: Callable[[str], None],
        *,
        follows_password: bool = False,
        has_clients: Callable[[], bool] = lambda: True,
    ) -> None:
        self._nodes: Final = nodes
        self._tls: Final = tls
        self._login: Final = login
        self._log: Final = log
        self.trouble = "no node has been reached yet"
        """The reason why the proxy is not ready; empty if it is."""
        self.needs_password: bool | None = None
        """True if the cluster rejects clients without a password; None until a node was reached."""
        self._follows_password: Final = follows_password
        self.has_sessions = True
        self._has_clients: Final = has_clients
        self.has_checked: Final = asyncio.Event()
        """Set once a node was reached, or all have failed."""
        self._said: Final[dict[str, str]] = {}
        self._rejected_login: tuple[str, str] | None = None
        self._unavailable: Final[dict[SocketAddress, str]] = {}
        """The nodes whose latest poll has failed, each with the reason."""

    async def run(self) -> Never:
        """Check the nodes, for as long as the proxy runs."""
        await asyncio.gather(self._check_current(), self._poll_all(), self._survey(), self._track_leader())
        raise AssertionError("the checks have ended")

    async def _check_current(self) -> Never:
        """Check one node after another."""
        loop, reasons = asyncio.get_running_loop(), dict[SocketAddress, str]()
        while True:
            address = self._nodes.current
            try:
                await self._follow(address, reasons.clear)
            except (OSError, ValueError, _UnfitError) as error:
                reasons[address] = _reason_for(error)
                self._nodes.leave(address, loop.time())
                self._note_failures(reasons)
                await asyncio.sleep(RETRY_PAUSE_S)

    def _note_failures(self, reasons: dict[SocketAddress, str]) -> None:
        """Report the cluster as unavailable if every node has a reason."""
        if reasons.keys() >= set(self._nodes.addresses):
            self.trouble = "; ".join(f"{address_text(each)}: {text}" for each, text in sorted(reasons.items()))
            self._say("node", "error", "cluster.unavailable", f"No node is available ({self.trouble}).")
            self.has_checked.set()

    async def _poll_all(self) -> Never:
        """Poll all nodes side by side. Checked in turn, each frozen node would delay the report of an outage."""
        polls: dict[SocketAddress, asyncio.Task[Never]] = {}
        async with asyncio.TaskGroup() as group:
            while True:
                await asyncio.sleep(CHECK_INTERVAL_S)
                addresses = self._nodes.addresses if self._nodes.cluster.id else ()
                polls |= {each: group.create_task(self._poll(each)) for each in addresses if each not in polls}
                for address in polls.keys() - addresses:
                    polls.pop(address).cancel()
                    self._unavailable.pop(address, None)

    async def _poll(self, address: SocketAddress) -> Never:
        """Keep a node's entry in `_unavailable` up to date. The end of a connection that has worked does not count."""
        while True:
            has_worked = False
            try:
                async with asyncio.timeout(POLL_TIMEOUT_S):
                    node = await self._connect(address)
                with closing(node):
                    while True:
                        async with asyncio.timeout(POLL_TIMEOUT_S):
                            await node.attach()
                        has_worked = True
                        self._unavailable.pop(address, None)
                        await asyncio.sleep(CHECK_INTERVAL_S)
            except (OSError, ValueError, _UnfitError) as error:
                if isinstance(error, TimeoutError) or not has_worked:
                    self._unavailable[address] = _reason_for(error)
                    if not self.trouble:
                        self._note_failures(self._unavailable)
                    await asyncio.sleep(CHECK_INTERVAL_S)

    async def _survey(self) -> Never:
        """Log the given addresses that belong to another cluster."""
        nodes = self._nodes
        while True:
            await asyncio.sleep(SURVEY_INTERVAL_S)
            RESOLVER.prefetch(nodes.addresses)
            others = [each for each in nodes.given if each != nodes.current]
            sightings = await self._identities(others, CHECK_TIMEOUT_S)
            if any(each is not None and each.cluster.id != nodes.cluster.id for each in sightings):
                nodes.note_sightings([*sightings, *await self._identities([nodes.current], CHECK_TIMEOUT_S)])
            for address, found in zip(others, sightings, strict=True):
                name, own = address_text(address), nodes.cluster.id
                if found is not None and own not in {"", other := found.cluster.id}:
                    text = f"{name} belongs to cluster {other[:8]}, not to cluster {own[:8]}, so it is not used."
                    self._say(name, "warning", "node.wrong_cluster", text)
                elif found is not None:
                    self._said.pop(name, None)

    async def _track_leader(self) -> Never:
        """Keep `nodes.leader` at the given address that leads. Reported addresses may be unreachable from here."""
        nodes, loop = self._nodes, asyncio.get_running_loop()
        await self.has_checked.wait()
        while True:
            usable = [each for each in nodes.given if not nodes.has_failed_recently(each, loop.time())]
            answers = await asyncio.gather(*map(self._while_leading, usable if len(nodes.given) > 1 else ()))
            await asyncio.sleep(CHECK_INTERVAL_S if any(answers) else LEADER_SEARCH_INTERVAL_S)

    async def _while_leading(self, address: SocketAddress) -> bool:
        """Prefer a node for as long as it is the leader. Return False at once if it is not."""
        nodes, loop, has_led = self._nodes, asyncio.get_running_loop(), False
        with suppress(OSError, ValueError, _UnfitError):
            async with asyncio.timeout(CHECK_INTERVAL_S):
                node = await self._connect(address)
            with closing(node):
                identity = identity_in(await node.call(*ASK_IDENTITY))
                while identity and await node.call("SESSION", "LEADER") == b":1\r\n":
                    if identity.id != nodes.cluster.id or nodes.has_failed_recently(address, loop.time()):
                        break
                    nodes.note_leader(address, makes_current=not self._has_clients())
                    has_led = True
                    await asyncio.sleep(CHECK_INTERVAL_S)
        return has_led

    async def _identities(self, addresses: list[SocketAddress], timeout_s: float) -> list[Sighting | None]:
        """Return the cluster of the node at each address; None if no node tells it in time."""

        async def ask(address: SocketAddress) -> Sighting | None:
            with suppress(OSError, ValueError, _UnfitError):
                async with asyncio.timeout(timeout_s):
                    with closing(await self._connect(address)) as node:
                        if identity := identity_in(await node.call(*ASK_IDENTITY)):
                            with suppress(_UnfitError):
                                await node.attach()
                            return Sighting(identity, node.is_attached)
            return None

        return await asyncio.gather(*map(ask, addresses))

    async def _connect(self, address: SocketAddress) -> _Node:
        return _Node(*await connect_by_name(asyncio.open_connection, address, self._tls))

    async def _follow(self, address: SocketAddress, on_success: Callable[[], None]) -> None:
        """Check a node until it fails or is no longer the current one."""
        async with asyncio.timeout(CHECK_TIMEOUT_S):
            node = await self._connect(address)
        with closing(node), ExitStack() as resources:
            await self._greet(node, address)
            anonymous = None
            if self._follows_password:
                async with asyncio.timeout(CHECK_TIMEOUT_S):
                    anonymous = resources.enter_context(closing(await self._connect(address)))
            while address == self._nodes.current:
                on_success()
                self._unavailable.pop(address, None)
                self.trouble = ""
                self._say("node", "info", "node.chosen", f"Clients use the node at {address_text(address)}.")
                self.has_sessions = node.is_attached
                if not self.has_sessions:
                    self._say("sessions", "warning", "sessions.missing", _NO_SESSIONS)
                self.has_checked.set()
                await asyncio.sleep(CHECK_INTERVAL_S)
                await node.check()
                if self._login and self._rejected_login and self._rejected_login != self._login():
                    await self._greet(node, address)
                if anonymous is not None:
                    await anonymous.call("RESET")  # a connection keeps its login when the password changes
                    self._note_password(is_needed=(await anonymous.call("PING")).startswith(b"-NOAUTH"))

    def _note_password(self, *, is_needed: bool) -> None:
        self.needs_password = is_needed
        self._nodes.note_anonymous(is_served=not is_needed)

    async def _greet(self, node: _Node, address: SocketAddress) -> None:
        await node.attach()
        identity = identity_in(await node.call(*ASK_IDENTITY))
        if identity is not None and (objection := self._nodes.cluster.objection(identity)):
            raise _UnfitError(objection)  # before it gets the password
        node.on_members = self._nodes.learn
        request = ("SESSION", "NODES") if node.is_attached else ("PING",)
        reply = await node.call(*request)
        needs_password, self._rejected_login = reply.startswith(b"-NOAUTH"), None
        if self._login is not None and needs_password:
            if (reply := await node.call("AUTH", *(login := self._login())))[:1] == b"-":
                self._rejected_login = login
                text = f"The cluster rejected the proxy's own login: {text_of(reply)} Check --user and --password-file."
                self._say("login", "warning", "login.failed", text)
            else:
                reply = await node.call(*request)
        await node.check()
        members = text_of(reply) if node.is_attached and reply[:1] == b"$" else ""
        if identity := identity or identity_in_info(await node.call(*ASK_INFO)):
            await self._admit(address, identity, members)
        self._note_password(is_needed=needs_password)
        if members:
            self._nodes.learn(members)
        RESOLVER.prefetch(self._nodes.addresses)

    async def _admit(self, address: SocketAddress, identity: ClusterIdentity, members: str) -> None:
        """Adopt the cluster of a node, or raise `_UnfitError`."""
        now = asyncio.get_running_loop().time
        others = self._nodes.to_survey(address, identity, members, now())
        for other, found in zip(others, await self._identities(others, SURVEY_S), strict=True):
            if conflict := self._nodes.note_survey(other, found, identity, now()):
                raise _UnfitError(conflict)
        if objection := self._nodes.admit(address, identity):
            raise _UnfitError(objection)

    def _say(self, subject: str, level: Level, event: str, text: str) -> None:
        """Log a line, unless it is the last one on its subject."""
        if self._said.get(subject) != text:
            self._said[subject] = text
            self._log(LogMessage(level, event, text))


class _Node:
    """A connection to a node. It begins with SESSION LEADER, so that the node does not count it as a client's."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader: Final = reader
        self._writer: Final = writer
        self.on_members: Callable[[str], None] = lambda _: None
        """Takes the addresses that the node announces. A node that is only polled may belong to another cluster."""
        self._splitter: Final = ReplySplitter()
        self._frames: Final[deque[bytes]] = deque()
        self._is_new = True
        self.is_attached = False

    async def attach(self) -> None:
        self.is_attached = await self.call("SESSION", "ATTACH") == b"+OK\r\n"

    async def check(self) -> None:
        if self.is_attached:
            await self.call("SESSION", "ATTACH")
        elif (await self.call("ROLE")).startswith(b"*5\r\n$5\r\nslave"):
            raise _UnfitError("it does not reach a majority")

    async def call(self, *words: str) -> bytes:
        is_first, self._is_new = self._is_new, False
        self._writer.write(encode(["SESSION", "LEADER"]) * is_first + encode(words))
        if is_first:
            await self._reply()
        return await self._reply()

    async def _reply(self) -> bytes:
        async with asyncio.timeout(CHECK_TIMEOUT_S):
            while (reply := await self._next_frame()).startswith(notices.PREFIX.encode()):
                if (notice := reply.decode("latin-1")).startswith(notices.NODES):
                    self.on_members(notice.removeprefix(notices.NODES))
        if reply[:1] == b"-" and text_of(reply).endswith(ONLY_TLS):
            raise _UnfitError("it requires TLS: use --tls with the cluster's authority.pem")
        if reply.startswith((b"-UNAVAILABLE", b"-LOADING")):
            raise _UnfitError(text_of(reply).partition(" ")[2])
        return reply

    async def _next_frame(self) -> bytes:
        while not self._frames:
            if not (data := await self._reader.read(65_536)):
                raise _UnfitError("it closed the connection")
            self._frames.extend(self._splitter.feed(data))
        return self._frames.popleft()

    def close(self) -> None:
        self._writer.transport.abort()
