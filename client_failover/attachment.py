"""The application's connection as it exists on a node: finds a healthy node, and restores the state there."""

import math
from collections.abc import Callable
from typing import Final

from client_failover.frames import text_of
from client_failover.identity import ASK_IDENTITY, ASK_INFO, ClusterIdentity, Sighting, identity_in, identity_in_info
from client_failover.link import (
    SILENCE_S,
    Cause,
    GiveUpError,
    Link,
    NextReply,
    NodeLostError,
    NoNodeError,
    OutageError,
    Steps,
    UntrustedError,
    UntrustedReason,
    check_outage,
)
from client_failover.nodes import SURVEY_S, NodeList, SocketAddress, address_text
from client_failover.state import REQUIRED, ConnectionState
from client_failover.subscriber import MISSED, GapError, Subscriber
from client_failover.tracking import PING
from protocol.resp.parser import Request
from util.latin1 import from_text

RETRY_PAUSE_S: Final = 0.1
NOTICING_S: Final = 1.5
"""Seconds that a node takes to notice that it cannot serve. Until then, it seems to work on its requests."""
NONE_TRUSTED: Final = "no node's TLS certificate could be verified"

_ASK_NODES: Final = ["SESSION", "NODES"]


class _SurveyError(Exception):
    """A node's cluster would be adopted, but the addresses in `others` may belong to another one."""

    def __init__(self, identity: ClusterIdentity, others: list[SocketAddress]) -> None:
        super().__init__()
        self.identity: Final = identity
        self.others: Final = others


def _require_majority(role: bytes) -> None:
    if role.startswith(b"*5\r\n$5\r\nslave"):
        raise NodeLostError("refused", "it does not reach a majority")


class Attachment:
    """The link of one application connection, together with that connection's state.

    An outage may last `timeout_s`. A node without notices gets `reply_timeout_s` for each reply. With `prefers_leader`,
    the leader's node is tried first, instead of the one that the other connections use.
    """

    def __init__(
        self,
        link: Link,
        nodes: NodeList,
        state: ConnectionState,
        deliver: Callable[[bytes], None],
        timeout_s: float,
        reply_timeout_s: float,
        *,
        prefers_leader: bool,
    ) -> None:
        self.link: Final = link
        self.nodes: Final = nodes
        self.state: Final = state
        self.subscriber: Final = Subscriber(link, state.subscriptions, deliver)
        self._timeout_s: Final = timeout_s
        self._reply_timeout_s: Final = reply_timeout_s
        self._prefers_leader: Final = prefers_leader
        self.is_authenticated = False
        """True if a node has accepted the login, or needs none."""
        self.ask_login: Callable[[], None] | None = None
        """A function that lets the driver fetch the current login, and later call `ResumableConnection.take_login`."""
        self._awaits_login = False
        self.gives_up_at = math.inf
        """The end of the time for the current outage; infinite if there is none."""
        self._served_at = self._worked_until = -math.inf
        self._worked_s = 0.0
        """The time that lost nodes have worked on the requests since `_served_at`, most recently `_worked_until`."""
        self._silence_s = SILENCE_S
        """The limit on a node's silence during a request. It doubles whenever it is reached, for slow machines."""
        self._reasons: Final[dict[SocketAddress, str]] = {}
        self._identity: ClusterIdentity | None = None
        """The cluster of the current node, if it has told."""
        self._needs_info = False
        self._replacements: int | None = None
        """The number of replacements of the cluster when this connection first had a node."""

    @property
    def is_at_preferred_node(self) -> bool:
        """False if the connection should move: another has seen its node fail, or has found the leader."""
        return self.link.address == ((self._prefers_leader and self.nodes.leader) or self.nodes.current)

    # --- requests ----------------------------------------------------------------------------------------------

    def next_frame(self, blocks_s: float = 0.0, *, may_block: bool = False) -> Steps[bytes]:
        """Wait for the next reply for as long as the node shows that it is running."""
        link = self.link
        silence_s = self._silence_s if link.has_notices else self._reply_timeout_s + blocks_s
        return link.next_frame(silence_s, may_block=may_block)

    def next_reply(self) -> Steps[bytes]:
        """Wait for the next reply. An error that another node may avoid counts as the loss of this one."""
        return check_outage((yield from self.next_frame()))

    def call(self, request: Request) -> Steps[bytes]:
        """Send a request that may be repeated, and return its reply."""
        self.link.send((request,))
        return self.next_reply()

    def update_position(self) -> Steps[None]:
        """Ask for the log position of a subscriber."""
        self.check_not_replaced()
        return self.subscriber.update_position(self.next_reply)

    # --- the node's cluster ------------------------------------------------------------------------------------

    def set_authenticated(self, is_authenticated: bool) -> None:
        """Note that a login has succeeded, or may no longer be valid."""
        self.is_authenticated = is_authenticated

    def check_after_login(self) -> Steps[None]:
        """Repeat the checks of the node that need a login."""
        members = (yield from self.call(_ASK_NODES)) if self.link.has_notices else b""
        try:
            yield from self._check_node(members, self.next_reply)
        except _SurveyError:
            self.detach()  # the next request attaches again, with the login

    def _check_node(self, members: bytes, next_reply: NextReply) -> Steps[None]:
        """Check the node's role and cluster, and then adopt the addresses in its reply to `SESSION NODES`."""
        link, nodes = self.link, self.nodes
        assert link.address is not None
        self.is_authenticated = not members.startswith(b"-NOAUTH")
        if not self.state.profile.login:
            nodes.note_anonymous(is_served=members[:1] == b"$")
        if not link.has_notices:
            link.send((["ROLE"],))
            _require_majority((yield from next_reply()))
        if self.is_authenticated:
            if self._needs_info and self._identity is None:
                link.send((ASK_INFO,))
                self._identity = identity_in_info((yield from next_reply()))
            addresses = text_of(members) if members[:1] == b"$" else ""
            self._admit(addresses)
            if members[:1] == b"$":
                nodes.learn(addresses)
                nodes.note_advertised(link.address, addresses)
        if self._replacements is None:
            self._replacements = nodes.cluster.replacements

    def _admit(self, members: str = "") -> None:
        address = self.link.address
        assert address is not None
        if identity := self._identity:
            if others := self.nodes.to_survey(address, identity, members, self.link.now):
                raise _SurveyError(identity, others)
            if objection := self.nodes.admit(address, identity):
                raise NodeLostError("refused", objection)
        self.check_not_replaced()

    @property
    def is_replaced(self) -> bool:
        """True if the cluster was replaced since this connection first had a node."""
        return self._replacements is not None and self._replacements != self.nodes.cluster.replacements

    def check_not_replaced(self) -> None:
        """Raise `GiveUpError` if the cluster was replaced: the application must not rely on its earlier replies."""
        if self.is_replaced:
            raise GiveUpError(self.nodes.cluster.change)

    # --- outages -----------------------------------------------------------------------------------------------

    @property
    def timeout_s(self) -> float:
        """The seconds for which an outage may last."""
        return self.nodes.limit_timeout(self._timeout_s)

    @property
    def is_in_outage(self) -> bool:
        """True while the time limit for finding a node is running."""
        return self.gives_up_at < math.inf

    def backdate_outage(self, began_at: float) -> None:
        """Count the time limit from an earlier time."""
        self.gives_up_at = min(self.gives_up_at, began_at + self.timeout_s)

    def unserved_since(self, arrived_at: float) -> float:
        """Return the start of the time limit for a request: its arrival or the latest reply, plus the nodes' work.

        A later attempt only suspends the limit while its node works, so nodes that keep failing do not renew it.
        """
        link, began_at = self.link, max(arrived_at, self._served_at)
        worked_s = self._worked_s + max(link.working_at - link.sent_at, 0)
        return max(began_at, min(began_at + worked_s, max(self._worked_until, link.working_at)))

    def note_work(self, lost: NodeLostError, *, was_blocked: bool) -> None:
        """Keep the time for which the lost node has worked on the requests in flight."""
        has_noticed = lost.cause not in {"broken", "silent"} and not was_blocked
        until = self.link.working_at - (NOTICING_S if has_noticed else 0)
        if until > self.link.sent_at:
            self._worked_s, self._worked_until = self._worked_s + until - self.link.sent_at, until

    def set_paused(self, is_paused: bool, now: float) -> None:
        """Note that the driver stops or continues reading from the node. No time limit applies meanwhile."""
        self.link.set_paused(is_paused, now)
        self.gives_up_at, self._served_at = math.inf, now

    def begin_outage(self) -> None:
        """Start the time limit, unless it is running. Raises `NoNodeError` if it has run out."""
        self.backdate_outage(self.link.now)
        if self.link.now >= self.gives_up_at:
            raise self.timeout_error()

    def timeout_error(self) -> GiveUpError:
        """Return the error for the end of the time limit."""
        return self.error(f"no node was available for {self.timeout_s:g} s", NoNodeError)

    def error(self, summary: str, kind: type[GiveUpError] = GiveUpError) -> GiveUpError:
        """Return the error that ends the connection, with each node's latest failure."""
        reasons = "; ".join(f"{from_text(address_text(address))}: {text}" for address, text in self._reasons.items())
        return kind(f"{summary} ({reasons})" if reasons else summary)

    def end_outage(self) -> None:
        """Note that a request has completed."""
        self.gives_up_at, self._silence_s = math.inf, SILENCE_S
        self._served_at, self._worked_s = self.link.now, 0.0
        self._reasons.clear()

    def note(self, reason: str) -> None:
        """Keep the reason for a failure at the current node, for the error at the end of the time limit."""
        assert self.link.address is not None
        self._reasons[self.link.address] = reason

    def note_silence(self) -> None:
        """Note that the node has been silent during a request."""
        assert self.link.address is not None
        self._silence_s *= 2
        self.nodes.note_silence(self.link.address, self.link.now)

    def detach(self, lost: NodeLostError | None = None, *, blames_node: bool = False) -> None:
        """Close the link. A connection that merely broke is tried at the same node first."""
        link, state = self.link, self.state
        if lost is not None and link.address is not None:
            is_cut_short = blames_node and lost.cause == "unknown" and link.now >= self.gives_up_at
            if not (is_cut_short and link.address in self._reasons):  # the earlier attempt tells more
                self.note(lost.reason)
            if blames_node or lost.cause != "broken":
                self.nodes.leave(link.address, link.now)
            if not blames_node:
                self._discount_work(lost)
        link.close()
        state.note_detached(link.now)
        if state.was_killed or state.is_monitoring:
            raise GiveUpError("the node closed the connection")

    def _discount_work(self, lost: NodeLostError) -> None:
        """Extend the time limit by the time for which the node was working on the request, which was no outage.

        An error within `reply_timeout_s` means that the node was only waiting for a leader.
        """
        working_s = self.link.heard_at - self.link.sent_at
        if lost.cause not in {"refused", "unknown"} or working_s > self._reply_timeout_s:
            self.gives_up_at += working_s

    def attach(self) -> Steps[None]:
        """Try one node after another until the connection's state is restored on one that reaches a leader.

        Silent nodes get more time in the next pass, but only if they outnumber those that replied that they cannot
        serve. Otherwise they are no majority, and waiting for a dead host would outlast the recovery of the others.
        The first pass ignores the doubled limit of a request, which every frozen node would otherwise cost again.
        """
        link, silence_s = self.link, SILENCE_S
        while True:
            gap, causes = None, list[Cause]()
            untried = self.nodes.candidates(link.now, prefers_leader=self._prefers_leader)
            while untried:
                address = self.nodes.current if causes and self.nodes.current in untried else untried[0]
                untried.remove(address)
                self.begin_outage()
                try:
                    return (yield from self._attach_to(address, silence_s))
                except NodeLostError as lost:
                    causes.append(lost.cause)
                    self.detach(lost, blames_node=True)
                except GapError as error:
                    gap = error
                    self.detach()
            if gap is not None:
                raise OutageError(f"{MISSED}: {gap}")
            if all(isinstance(self._reasons.get(each), UntrustedReason) for each in self.nodes.addresses):
                raise self.error(NONE_TRUSTED, UntrustedError)
            if causes.count("silent") > causes.count("refused"):
                silence_s = min(2 * silence_s, max(self._reply_timeout_s, SILENCE_S))
            yield from link.sleep(RETRY_PAUSE_S)

    def _attach_to(self, address: SocketAddress, silence_s: float) -> Steps[None]:
        while True:
            self.link.open(address)
            try:
                return (yield from self._restore(silence_s))
            except _SurveyError as survey:
                began_at = self.link.now
                for other in survey.others:
                    found = yield from self._ask_identity(other)
                    if conflict := self.nodes.note_survey(other, found, survey.identity, self.link.now):
                        self._reasons[address] = conflict
                        raise NodeLostError("refused", conflict) from None
                self.gives_up_at += self.link.now - began_at  # or a short timeout would always end before the switch
            self.begin_outage()

    def _ask_identity(self, address: SocketAddress) -> Steps[Sighting | None]:
        """Return the cluster of the node at an address; None if no node tells it in time."""
        link = self.link
        link.open(address)
        link.send((["SESSION", "ATTACH"], ASK_IDENTITY))
        try:
            serves = (yield from link.next_frame(SURVEY_S)) == b"+OK\r\n"
            identity = identity_in((yield from link.next_frame(SURVEY_S)))
        except NodeLostError:
            identity, serves = None, False
        link.close()
        return None if identity is None else Sighting(identity, serves)

    def _restore(self, silence_s: float) -> Steps[None]:
        link, state = self.link, self.state

        def next_reply() -> Steps[bytes]:
            return check_outage((yield from link.next_frame(silence_s, self.gives_up_at)))

        link.route_messages(None)
        ask_login = self.ask_login if state.has_first_user else None
        link.send((["SESSION", "ATTACH"], ASK_IDENTITY, *(() if ask_login else (*state.settings(), _ASK_NODES))))
        link.note_attached((yield from next_reply()))
        reply = yield from next_reply()
        self._identity, self._needs_info = identity_in(reply), reply[:1] == b"-"
        if self.nodes.cluster.id:  # before the login, which another cluster may reject
            self._admit()
        if ask_login:  # only now, or each attempt in an outage would ask
            yield from self._await_login(ask_login)
            link.send((*state.settings(), _ASK_NODES))
        for request in state.settings():
            if (reply := (yield from next_reply()))[:1] == b"-" and request[0] in REQUIRED:
                kind = OutageError if request[0] == "AUTH" else GiveUpError  # the client may have the new password
                raise kind(f"{request[0]} failed on a new connection: {text_of(reply)}")
        members = yield from next_reply()  # the node has confirmed the login with the leader
        yield from self._check_node(members, next_reply)
        if state.tracking.is_on:
            yield from self._restore_tracking(next_reply)
        if state.subscriptions:
            yield from self.subscriber.restore(next_reply)
        if state.transaction is not None:
            yield from self._restore_transaction(state.transaction, next_reply)

    def _restore_transaction(self, queued: list[Request], next_reply: NextReply) -> Steps[None]:
        self.link.send((["MULTI"],))
        if (reply := (yield from next_reply()))[:1] == b"-":
            raise GiveUpError(f"MULTI failed on a new connection: {text_of(reply)}")
        self.link.send(queued)
        for _ in queued:
            yield from next_reply()

    def _await_login(self, ask_login: Callable[[], None]) -> Steps[None]:
        self._awaits_login = True
        ask_login()
        while self._awaits_login:
            if self.link.now >= self.gives_up_at:
                raise NodeLostError("refused", "the credential provider has not returned")
            yield self.gives_up_at

    def renew_login(self, login: tuple[str, ...] | None) -> None:
        """Let a new link that waits for its login continue: with this one, or else with the previous one."""
        if self._awaits_login and login:
            self.state.renew_login(login)
        self._awaits_login = False

    def _restore_tracking(self, next_reply: NextReply) -> Steps[None]:
        self.link.send((PING, self.state.tracking.request()))
        if (yield from next_reply())[:1] == b"-":
            raise NodeLostError("refused", "its release has no client-side caching")
        if (reply := (yield from next_reply()))[:1] == b"-":
            raise GiveUpError(f"CLIENT TRACKING failed on a new connection: {text_of(reply)}")
        self.state.tracking.note_restored(self.link.now)
