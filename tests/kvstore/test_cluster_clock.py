"""Cluster time stays at the true time while a minority of wall clocks is wrong, and follows a majority."""

from dataclasses import dataclass

import pytest

from kvstore.cluster_clock import REPORT_VALID_S, STEP_BACK_AFTER_S, ClusterClock
from messages.kvstore.store import TimeOfDay

UNIX_MS = 1_767_225_600_000
HOUR_S = 3600
EITHER_WAY = pytest.mark.parametrize("error_s", [HOUR_S, -HOUR_S])


@dataclass
class Machine:
    clock: ClusterClock
    monotonic_s: float
    """The offsets of its clocks from the true time."""
    wall_s: float
    has_no_cluster_time: bool = False
    told: TimeOfDay | None = None


class Machines:
    """Nodes that exchange reports ten times a second; each is named by a letter."""

    def __init__(self, voters: str, **errors_s: float) -> None:
        self.voters = voters
        self.now = 0.0
        self.up: dict[str, Machine] = {}
        for name, error_s in errors_s.items():
            self.start(name, error_s)

    def start(self, name: str, error_s: float = 0) -> None:
        self.up[name] = Machine(ClusterClock(name, self.voters), monotonic_s=1000.0007 * ord(name), wall_s=error_s)
        self.update(name)

    def wall_ms(self, name: str) -> int:
        return UNIX_MS + int((self.now + self.up[name].wall_s) * 1000)

    def update(self, name: str) -> None:
        machine = self.up[name]
        time = machine.clock.update(wall_ms=self.wall_ms(name), at=self.now + machine.monotonic_s)
        machine.told = time or machine.told

    def report(self, sender: str, receiver: str, delay_ms: int = 0) -> None:
        one, other = self.up[sender], self.up[receiver]
        cluster_ms = (
            0 if one.has_no_cluster_time else one.clock.cluster_ms(self.now + one.monotonic_s - delay_ms / 1000)
        )
        wall_ms = self.wall_ms(sender) - delay_ms
        other.clock.receive(sender, wall_ms=wall_ms, cluster_ms=cluster_ms, at=self.now + other.monotonic_s)
        self.update(receiver)

    def run(self, seconds: float) -> None:
        for _ in range(round(seconds * 10)):
            self.now += 0.1
            for sender in self.up:
                self.update(sender)
                for receiver in self.up.keys() - {sender}:
                    self.report(sender, receiver)

    def error_s(self, name: str) -> float:
        """How far the time of a node's store is ahead of the true time."""
        machine = self.up[name]
        return (machine.told.unix_ms - UNIX_MS) / 1000 - (machine.told.at - machine.monotonic_s)

    def assert_time(self, error_s: float = 0) -> None:
        for name, machine in self.up.items():
            assert self.error_s(name) == pytest.approx(error_s, abs=0.005), name
            assert (machine.told.uncertainty_ms, machine.told.has_majority) == (0, True), name


def agreed(voters: str) -> Machines:
    machines = Machines(voters, **dict.fromkeys(voters, 0))
    machines.run(1)
    return machines


@pytest.mark.parametrize("error_s", [HOUR_S, -HOUR_S, 0.5, -0.5])
@pytest.mark.parametrize(
    ("voters", "down", "wrong"),
    [
        ("abc", "", "a"),
        ("abc", "c", "a"),
        ("ab", "", "a"),
        ("abcd", "", "ab"),
        ("abcde", "de", "ab"),
        ("abc", "bc", "a"),
    ],
)
def test_minority_of_wrong_clocks_does_not_move_cluster_time(
    voters: str, down: str, wrong: str, error_s: float
) -> None:
    machines = agreed(voters)
    for name in down:
        del machines.up[name]
    for name in wrong:
        machines.up[name].wall_s = error_s
    for _ in range(100):
        machines.run(0.1)
        machines.assert_time()


@EITHER_WAY
@pytest.mark.parametrize(("voters", "stepped"), [("abc", "ab"), ("ab", "ab"), ("a", "a")])
def test_cluster_time_follows_a_majority_of_clocks(voters: str, stepped: str, error_s: float) -> None:
    machines = agreed(voters)
    for name in stepped:
        machines.up[name].wall_s = error_s
    machines.run(0.2 if error_s > 0 else STEP_BACK_AFTER_S + 0.3)
    machines.assert_time(error_s)


@EITHER_WAY
def test_node_that_restarts_with_a_wrong_clock_takes_the_time_of_its_only_peer(error_s: float) -> None:
    machines = agreed("abc")
    del machines.up["c"]
    machines.start("a", error_s)
    assert not machines.up["a"].told.has_majority
    machines.run(0.1)
    machines.assert_time()


@EITHER_WAY
def test_cluster_time_is_a_range_while_a_bare_majority_of_clocks_disagrees_until_another_voter_decides(
    error_s: float,
) -> None:
    machines = Machines("abc", a=error_s, b=0)
    machines.run(5)
    del machines.up["b"]
    for _ in range(2):
        assert machines.error_s("a") == pytest.approx(min(error_s, 0), abs=0.005)
        assert machines.up["a"].told.uncertainty_ms == pytest.approx(HOUR_S * 1000, abs=5)
        machines.run(5)  # alone, it does not fall back to its own clock
    machines.start("b")
    machines.start("c")
    machines.run(0.2)
    machines.assert_time()


@pytest.mark.parametrize("down", ["", "c"])
def test_node_whose_clocks_were_paused_catches_up_with_the_first_clock_reports(down: str) -> None:
    machines = agreed("abc")
    paused = machines.up.pop("a")
    machines.up.pop(down, None)
    machines.run(60)
    paused.monotonic_s -= 60
    paused.wall_s -= 60
    machines.up["a"] = paused
    machines.run(REPORT_VALID_S + 0.1 if down else 0.1)  # the last report of a node that has gone counts for so long
    machines.assert_time()


def test_clock_reports_queued_while_a_process_was_stopped_do_not_step_its_time_back() -> None:
    machines = agreed("abc")
    for _ in range(3):
        machines.now += 10
        for delay_ms in range(10_000, 200, -100):
            machines.report("b", "a", delay_ms)
            machines.report("c", "a", delay_ms)
            assert machines.error_s("a") == pytest.approx(0, abs=0.005)


@EITHER_WAY
def test_peers_that_report_only_their_wall_clock_count_for_cluster_time(error_s: float) -> None:
    machines = Machines("abc", a=error_s, b=0, c=0)
    machines.up["b"].has_no_cluster_time = machines.up["c"].has_no_cluster_time = True
    machines.run(0.2)
    machines.assert_time()


def test_cluster_time_uses_only_the_clocks_of_current_voters() -> None:
    machines = agreed("abc")
    machines.up["a"].wall_s = HOUR_S
    machines.start("d", HOUR_S)
    machines.start("e", HOUR_S)
    machines.run(1)
    machines.assert_time()
    for machine in machines.up.values():
        machine.clock.set_voters("ade")
    machines.run(0.2)
    machines.assert_time(HOUR_S)


def test_store_gets_one_time_update_per_second_while_clocks_are_steady() -> None:
    machines = agreed("abc")
    told = set()
    for _ in range(100):
        machines.run(0.1)
        told.add(machines.up["a"].told)
    assert 9 <= len(told) <= 11
