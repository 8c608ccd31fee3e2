"""Bugs that show only when work takes time: a busy node is taken for a failed one, or a stuck one for a busy one."""

from typing import Final

from tests.mutants.mutant import Mutant

WORK: Final = (
    Mutant(
        name="store-on-the-consensus-thread",
        file="kvstore/wiring.py",
        right='DETACHABLE: Final = ("store", "gateway")',
        wrong='DETACHABLE: Final = ("gateway",)',
        bug="A slow handler of the store keeps the thread that Consensus runs on.",
        shows="One large command stops the heartbeats, and the followers elect another leader.",
        situation="large_commands",
    ),
    Mutant(
        name="gateway-on-the-consensus-thread",
        file="kvstore/wiring.py",
        right='DETACHABLE: Final = ("store", "gateway")',
        wrong='DETACHABLE: Final = ("store",)',
        bug="A slow handler of the gateway keeps the thread that Consensus runs on.",
        shows="Parsing one large request at the leader stops the heartbeats, and the followers elect another leader.",
        situation="large_commands",
    ),
    Mutant(
        name="gateway-times-out-on-a-busy-leader",
        file="kvstore/gateway/actor.py",
        right="        due_by = Instant(now - extension_s)\n",
        wrong="        due_by = now\n",
        bug="The deadline of a request is not extended while the leader is working.",
        shows="Clients get UNKNOWN or UNAVAILABLE from a healthy cluster while a large command runs.",
        situation="large_commands",
    ),
    Mutant(
        name="only-own-work-extends-deadlines",
        file="kvstore/activity.py",
        right="(self.is_working or self._peer_is_working):",
        wrong="self.is_working:",
        bug="A follower ignores the leader's reports that it is working.",
        shows="The clients of an idle follower get UNKNOWN or UNAVAILABLE while the leader runs a large command.",
        situation="large_commands",
    ),
    Mutant(
        name="stuck-store-keeps-its-leadership",
        file="actors/runtime/watchdog.py",
        right="        if blocked_s >= self.blocked_s:\n",
        wrong="        if False:\n",
        bug="A store that is blocked counts as busy, so its node goes on sending heartbeats.",
        shows="The cluster keeps a leader that executes nothing.",
        situation="stuck_store",
    ),
)
