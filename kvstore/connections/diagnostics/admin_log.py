"""The choice of the commands that the node's log attributes to their client, and the redaction of their secrets."""

import json
from collections.abc import Sequence
from itertools import repeat
from typing import Final

from kvstore.connections.diagnostics.command_stats import split_replies
from kvstore.connections.node_port import NodePort
from messages.kvstore.call import Call
from protocol.resp.text import ascii_lower, ascii_split
from util.admin_line import WORDS_MAX, admin_line

LOGGED: Final = {
    "acl": {"deluser", "dryrun", "getuser", "list", "log", "setuser", "users"},
    "config": {"resetstat", "set"},
    "function": {"flush"},
    "raft": {"invite", "promote", "remove", "transfer", "upgrade"},
    "script": {"flush"},
    **{name: set[str]() for name in ("flushall", "flushdb", "swapdb", "sync")},
}
"""The logged commands, each with its logged subcommands if it has any."""

UNKNOWN: Final = "-UNKNOWN\r\n"
"""The substitute for a reply that the client has not waited for."""

POLLS_MAX: Final = 100
POLL_GAP_S: Final = 10.0
"""Maximum seconds between two equal RAFT commands that count as polls of one request."""

_RULINGS: Final = {"done": "OK", "refused": "REFUSED", "elsewhere": "REDIRECTED"}


class AdminLog:
    """The writer of one line for each administrative command of this node's clients."""

    def __init__(self, node: NodePort) -> None:
        self._node: Final = node
        self._polls: Final[dict[int, tuple[str, float]]] = {}
        """The latest outcome of each RAFT request and its time, by the hash of the user, the host and the arguments."""

    def add_call(self, user: str, address: str, call: Call, reply: str) -> None:
        """Log a call, or the commands in its transaction or pipeline. `reply` is the reply to the whole call."""
        if call.transaction is None:
            self.add(user, address, call.arguments, reply, call.db)
        elif _is_relevant(call):
            items = reply.partition("\r\n")[2]
            failure = reply if reply.startswith("-") else "-EXECABORT\r\n"
            replies = split_replies(items, len(items)) if items else repeat(failure)
            for each, own in zip(call.transaction.calls, replies, strict=False):
                if isinstance(each, Call):
                    self.add_call(user, address, each, own)

    def add_script_flushes(self, user: str, address: str, commands: Sequence[str], reply: str) -> None:
        """Log the flushes of a request's scripts. The leader reports none that were rolled back."""
        outcome = "UNKNOWN" if reply.startswith(("-UNKNOWN", "-UNAVAILABLE")) else "OK"
        for command in dict.fromkeys(commands):
            self._node.log(admin_line(user, address, (command, "(script)"), outcome))

    def add(self, user: str, address: str, arguments: Sequence[str], reply: str, db: int | None = None) -> None:
        """Log a command if it is administrative. A client without a login cannot fill the log."""
        name = ascii_lower(arguments[0])
        if (subcommands := LOGGED.get(name)) is None or reply.startswith("-NOAUTH"):
            return
        if subcommands and ascii_lower("".join(arguments[1:2])) not in subcommands:
            return
        outcome = ascii_split(reply[1:])[0] if reply.startswith("-") else "OK"  # the rest may quote a secret
        words = _redacted(arguments, 2 if subcommands else 1, is_valid=outcome == "OK")
        if name == "raft" and outcome == "OK":
            result = json.loads(reply.partition("\r\n")[2])
            if words[1] == "INVITE":
                outcome = "OK" if result.get("invitation") else "REFUSED"
            else:
                outcome, words = _RULINGS.get(result.get("ruling"), "STARTED"), words[:-1]
                if self._is_repeated(hash((user, address.rpartition(":")[0], *arguments)), outcome):
                    return
        elif name == "sync" and outcome == "OK":
            outcome = "STARTED"  # the backup service logs the result
        elif name == "flushdb" and db is not None:
            words.append(f"(db{db})")
        self._node.log(admin_line(user, address, words, outcome))

    def _is_repeated(self, request: int, outcome: str) -> bool:
        now = self._node.unix_time()
        before, at = self._polls.pop(request, ("", now))
        self._polls[request] = outcome, now
        if len(self._polls) > POLLS_MAX:
            del self._polls[next(iter(self._polls))]
        return before == outcome and abs(now - at) <= POLL_GAP_S


def _is_relevant(call: Call) -> bool:
    if call.transaction is None:
        return call.arguments[0].lower() in LOGGED
    return any(_is_relevant(each) for each in call.transaction.calls if isinstance(each, Call))


def _redacted(arguments: Sequence[str], name_length: int, *, is_valid: bool) -> list[str]:
    """Hide passwords and their hashes. A mistyped command may have one anywhere, so only its first argument is kept."""
    name = [each.upper() for each in arguments[:name_length]]
    shows_all = is_valid and name[-1] != "DRYRUN"
    return name + [
        each if (shows_all or not (at or " " in each)) and not any(mark in each for mark in "><#!") else "(redacted)"
        for at, each in enumerate(arguments[name_length : WORDS_MAX + 1])
    ]
