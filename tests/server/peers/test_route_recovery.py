"""Generated cuts and heals in virtual time: a node that has lost messages to a peer is told when to resend them.

Two kinds of loss are left to the retry timers, because reports do not reveal them: on a relay's second hop that returns
before the route changes, and while nothing from the peer can arrive, which looks like a pause of the peer.
"""

from collections import defaultdict
from itertools import pairwise, permutations
from random import Random

import pytest

from kvstore.gateway.forwarder import REROUTED_S
from kvstore.gateway.pending import RETRY_AFTER_S
from messages.ids import Instant
from server.peers.relay import REPORT_INTERVAL_S, RelayRouter
from tests.server.stage import names

NOTICE_MAX_S = 1.0
"""Maximum seconds from the last loss on a route to its notice. Without a notice, a busy gateway waits for 2 s."""

END_S = 5.5
"""Seconds that a run lasts. The links stop changing after 3.3 s."""


class Cluster:
    """Routers on one-way links. A cut link drops everything, and both of its ends notice when it reconnects."""

    def __init__(self, size: int) -> None:
        nodes = names(size)
        self.routers = {me: RelayRouter(me, [node for node in nodes if node != me]) for me in nodes}
        self.cut = set()
        self.last_loss = {}
        self.notices = defaultdict(list)

    def toggle(self, at: float, link: tuple) -> None:
        self.cut ^= {link}
        if link not in self.cut:
            for me, other in (link, link[::-1]):
                for peer in self.routers[me].reached_through(other):
                    self.notices[me, peer].append(at)
            relay, peer = link
            for me, router in self.routers.items():
                if router.via.get(peer) == relay:
                    self.last_loss.pop((me, peer), None)

    def step(self, at: float, me: str) -> None:
        """Report as `Network._send_reports` does, and send a message to each peer."""
        router = self.routers[me]
        report = router.update(Instant(at))
        for peer in (*router.newly_relayed, *router.misrouted):
            self.notices[me, peer].append(at)
        for peer in self.routers.keys() - {me}:
            if (me, peer) not in self.cut:
                self.routers[peer].receive(report, Instant(at))
            if not self.has_route(peer, me):
                self.last_loss.pop((me, peer), None)
            elif not self.carries(me, router.via.get(peer, me), peer):
                self.last_loss[me, peer] = at

    def carries(self, *path: str) -> bool:
        return self.cut.isdisjoint(pairwise(path))

    def has_route(self, me: str, peer: str) -> bool:
        return any(self.carries(me, via, peer) for via in self.routers)


def run(seed: int) -> Cluster:
    """Cut up to three links, often at about the same time, and heal some of them."""
    random = Random(seed)
    cluster = Cluster(random.choice((3, 3, 4)))
    events = []
    for link in random.sample(list(permutations(cluster.routers, 2)), random.randint(1, 3)):
        at = random.choice((0.5, 1.5)) + random.uniform(0, 0.3)
        events.append((at, cluster.toggle, link))
        if random.random() < 0.4:
            events.append((at + random.uniform(0.05, 1.5), cluster.toggle, link))
    for me in cluster.routers:
        phase = random.random()
        events += [((k + phase) * REPORT_INTERVAL_S, cluster.step, me) for k in range(round(END_S / REPORT_INTERVAL_S))]
    for at, action, subject in sorted(events, key=lambda event: event[0]):
        action(at, subject)
    return cluster


@pytest.mark.parametrize("first_seed", range(0, 800, 200))
def test_loss_is_reported_soon_after_a_route_works_again(first_seed: int) -> None:
    for seed in range(first_seed, first_seed + 200):
        cluster = run(seed)
        for (me, peer), lost_at in cluster.last_loss.items():
            if cluster.has_route(me, peer):
                case = f"seed {seed}: {me} to {peer}, last loss at {lost_at:.2f}, notices {cluster.notices[me, peer]}"
                assert lost_at < END_S - NOTICE_MAX_S, case
                earliest = lost_at + RETRY_AFTER_S - REROUTED_S  # the gateway keeps retrying after a notice
                assert any(earliest <= at <= lost_at + NOTICE_MAX_S for at in cluster.notices[me, peer]), case
        late = [at for times in cluster.notices.values() for at in times if at >= END_S - NOTICE_MAX_S]
        assert not late, f"seed {seed}: notices continue although the links no longer change"
