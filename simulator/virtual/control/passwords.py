"""An operator who replaces the nodes' password files and resets the password, and clients who try to get in."""

from collections import Counter, defaultdict
from random import Random
from typing import Final

from kvstore.connections.auth import hash_of
from kvstore.keyspace.file_password import FilePassword
from kvstore.keyspace.records import FILE_PASSWORD, USER
from messages.ids import NodeId
from messages.kvstore.gateway import PasswordFileRead
from protocol.resp.constants import DEFAULT_USER
from simulator.virtual.control.facts import Facts
from simulator.virtual.control.machine import ControlledNode, Files
from simulator.virtual.redis.logins import Exchange, Logins
from util.secret_values import PASSWORD_MARK

NOT_MORE_OPEN: Final = "no member is more open than its cluster, and a revoked password stays revoked"
FILES_AGREE: Final = "the cluster's password is the one in the files of a majority"
RESET_IS_DONE: Final = "reset-password ends, and only when the cluster has the new password"

_RESET: Final = b"reset"


def _password(number: int) -> bytes:
    return b"p%d" % number


class PasswordWorkload:
    """Replaces the files `rate` times a second. In the end, it resets the password and opens the cluster."""

    def __init__(self, facts: Facts, files: dict[NodeId, Files], logins: Logins, rate: float, rng: Random) -> None:
        self._facts: Final = facts
        self._files: Final = files
        self._logins: Final = logins
        self._rate: Final = rate
        self._rng: Final = rng
        self._number = 0
        self._numbers: Final = {hash_of(_password(0)): 0}
        self._holders: Final = defaultdict[int, set[NodeId]](set)
        """The nodes whose file has ever had each password."""
        self._agreed: Final[list[int]] = []
        """The cluster's passwords so far."""
        self._started_closed: Final[set[ControlledNode]] = set()
        self._with_password: Final[set[ControlledNode]] = set()
        self._resetting: ControlledNode | None = None
        self._has_checked_minority = self._is_open = False
        config = facts.world.run.config
        self._faults_until: Final = config.start_wait + config.lifetime
        share = rng.choice((0.0, 0.4, 1.0, 1.0))
        for name in (name for name in files if rng.random() < share):
            self._write((name, 0))
        facts.world.at(config.start_wait, self._rotate, None)
        facts.world.at(0.5, self._attempt, None)

    def _rotate(self, _: None) -> None:
        """Give some nodes the next password. Their files are incomplete for a moment, or unreadable for longer."""
        world, rng = self._facts.world, self._rng
        if world.now > self._faults_until - 3:
            return
        world.at(world.now + rng.uniform(0.5, 1.5) / self._rate, self._rotate, None)
        self._number += 1
        self._numbers[hash_of(_password(self._number))] = self._number
        half_written, share = rng.choice((b"", b"half of " + _password(self._number))), rng.choice((0.3, 0.7, 1.0))
        for name, files in self._files.items():
            if rng.random() < share and files.half_written is None:
                files.half_written = half_written
                world.at(world.now + rng.uniform(0, 0.9 if half_written else 2.9), self._write, (name, self._number))

    def _write(self, change: tuple[NodeId, int]) -> None:
        name, number = change
        self._files[name].password, self._files[name].half_written = _password(number), None
        self._holders[number].add(name)

    def started(self, node: ControlledNode) -> None:
        """Note a new process."""
        if node.files.password is not None:
            self._started_closed.add(node)

    def told_gateway(self, node: ControlledNode, message: object) -> None:
        """Check that a process keeps its password while its file cannot be read. No file is ever deleted."""
        if isinstance(message, PasswordFileRead):
            if message.marked_hash != PASSWORD_MARK:
                self._with_password.add(node)
            elif node in self._with_password:
                self._facts.report(FILES_AGREE, f"{node.name} reports that it has no password any more")

    @property
    def _stored(self) -> FilePassword:
        return FilePassword.parse(self._facts.world.monitor.model.get(FILE_PASSWORD))

    def poll(self) -> None:
        """Check each change of the cluster's password."""
        facts, agreed = self._facts, self._stored.agreed
        number = next((each for digest, each in self._numbers.items() if digest == agreed), None)
        if not agreed or self._agreed[-1:] == [number]:
            return
        if number is None:
            facts.report(FILES_AGREE, "the cluster has taken its password from a file that was half written")
            return
        if self._agreed and 2 * len(self._holders[number]) <= len(facts.voters):
            facts.report(FILES_AGREE, f"the password is p{number}, which only {sorted(self._holders[number])} have had")
        elif len(self._agreed) > 1 and number < self._agreed[-1]:
            facts.report(NOT_MORE_OPEN, f"the password p{number} is back after p{self._agreed[-1]}")
        self._agreed.append(number)

    def _attempt(self, _: None) -> None:
        facts, rng = self._facts, self._rng
        if self._resetting is None:
            facts.world.at(facts.world.now + rng.expovariate(10), self._attempt, None)
            if facts.serving:
                self.poll()
                node, number = rng.choice(facts.serving), rng.randint(-1, self._number)
                self._logins.run(self._try(node, None if number < 0 else number), node.name)

    def _try(self, node: ControlledNode, number: int | None) -> Exchange:
        """Try to read data with a password, or without one."""
        since = len(self._agreed)
        if number is not None and (yield f"AUTH default {_password(number).decode()}") != b"OK":
            return
        if isinstance((yield "DBSIZE"), int) and not self._is_open and self._resetting is None:
            self.poll()
            if since and number not in self._agreed[since - 1 :]:
                how = "no password" if number is None else f"p{number}"
                self._facts.report(NOT_MORE_OPEN, f"{node.name} admits {how}; the cluster has p{self._agreed[-1]}")
            elif number is None and node in self._started_closed:
                self._facts.report(NOT_MORE_OPEN, f"{node.name} needs no password, although it started with one")

    def missing(self) -> tuple[str, str] | None:
        """Act as the operator does after the faults. Return the rule and the lack, until the cluster is open again."""
        if self._is_open:
            return None
        if self._resetting is not None:
            return RESET_IS_DONE, self._continue_reset(self._resetting)
        if (lack := self._lack_of_agreement()) is None:
            if self._has_checked_minority:
                self._begin_reset()
            else:
                self._has_checked_minority = True
                for node in self._facts.serving:
                    self._write((node.name, self._number))
        return FILES_AGREE, lack or "the operator is not done"

    def _lack_of_agreement(self) -> str | None:
        serving, stored = self._facts.serving, self._stored
        own = {each.name: hash_of(each.files.password) for each in serving if each.files.password is not None}
        for digest, count in Counter(own.values()).items():
            if 2 * count > len(self._facts.voters) and digest != stored.agreed:
                return f"a majority has p{self._numbers[digest]} in its files, but the cluster has not"
        for node in serving:
            if stored.differing.get(node.name, stored.agreed) != own.get(node.name, stored.agreed):
                return f"the cluster has not recorded the file of {node.name}"
            health = None if node.latest is None else node.latest.cluster
            reported = {each.node for each in health.problems if each.kind == "password_differs"} if health else set()
            if reported != {name for name, digest in own.items() if digest != stored.agreed}:
                return f"{node.name} reports the files of {sorted(reported)} as different"
        return None

    def _begin_reset(self) -> None:
        self._resetting = self._rng.choice(self._facts.serving)
        self._resetting.files.reset = hash_of(_RESET)

    def _continue_reset(self, node: ControlledNode) -> str:
        if node not in self._facts.serving:
            self._begin_reset()
            return f"{node.name} has stopped"
        if node.files.reset is not None:
            return "the request is not acknowledged"
        rules = self._facts.world.monitor.model.get(USER + DEFAULT_USER, "")
        if hash_of(_RESET) not in rules and "nopass" not in rules:
            self._facts.report(RESET_IS_DONE, f"{node.name} has acknowledged a reset that the cluster lacks")
        self._logins.run(self._open(), node.name)
        return "the new password does not work"

    def _open(self) -> Exchange:
        if (yield f"AUTH default {_RESET.decode()}") == b"OK" and (yield "ACL SETUSER default nopass") == b"OK":
            self._is_open = True
