"""`typed-raft demo`: three real nodes, clients that count, a leader that is killed, and nothing lost."""

import argparse
import contextlib
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from cluster.address import Address
from cluster.asking import Access, Asking
from cluster.errors import ClusterError
from cluster.members import changed, members_of
from cluster.status import status_of
from typed_raft import HOUSE

START: Final = (sys.executable, "-m", "typed_raft", "start")
NODES: Final = 3
GROWN: Final = 6
"""Five, and one that takes the place of another."""

CLIENTS: Final = 4
COUNTER: Final = "visits"
PATIENCE_S: Final = 30.0


class Nodes:
    """Three processes of this machine, each with a directory of its own."""

    def __init__(self, directory: Path, addresses: tuple[Address, ...]) -> None:
        self.directory: Final = directory
        self.addresses: Final = addresses
        self._processes: Final[dict[Address, subprocess.Popen[bytes]]] = {}

    def start(self, address: Address, *how: str) -> None:
        """Begin, or go on where this node was; with all others, it founds a cluster, unless `how` says else."""
        how = how or ("--cluster", ",".join(map(str, self.addresses)))
        place = self.directory / f"node{self.addresses.index(address) + 1}"
        with (self.directory / f"{place.name}.log").open("ab") as log:
            self._processes[address] = subprocess.Popen(  # noqa: S603  # our own program
                [*START, str(place), *how, "--address", str(address)],
                cwd=HOUSE if (HOUSE / "typed_raft").is_dir() else None,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )

    def one(self) -> Address:
        """A node that runs."""
        return next(address for address, process in reversed(self._processes.items()) if process.poll() is None)

    def kill(self, address: Address) -> None:
        """As a power cut does."""
        self._processes[address].kill()
        self._processes[address].wait()

    def stop(self) -> None:
        """End all."""
        for process in self._processes.values():
            process.send_signal(signal.SIGTERM)
        for process in self._processes.values():
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(5)
            process.kill()


class Counting(threading.Thread):
    """A client that adds one again and again, and keeps what it was told."""

    def __init__(self, address: Address, is_over: threading.Event) -> None:
        super().__init__(daemon=True)
        self.address = address
        """Where it goes when its connection is lost."""
        self._is_over: Final = is_over
        self.acknowledged = 0
        self.unknown = 0
        self.longest_s = 0.0

    def run(self) -> None:
        """Until the event is set."""
        last = time.monotonic()
        while not self._is_over.is_set():
            with contextlib.suppress(ClusterError), contextlib.closing(Asking(self.address, Access())) as asking:
                while not self._is_over.is_set():
                    self.unknown += 1  # until it is known
                    answer = asking.ask("INCR", COUNTER)
                    now = time.monotonic()
                    self.longest_s, last = max(self.longest_s, now - last), now
                    if isinstance(answer, int):
                        self.acknowledged += 1
                    if isinstance(answer, int) or str(answer).startswith("UNAVAILABLE"):
                        self.unknown -= 1
            self._is_over.wait(0.02)


def main(arguments: list[str]) -> int:
    """The nodes stay up until Ctrl-C; with --once they end with the story. 0 when nothing was lost."""
    parser = argparse.ArgumentParser(
        prog="typed-raft demo",
        description="Three real nodes on this machine, clients that count, a leader that is killed: nothing is lost.",
    )
    parser.add_argument("--once", action="store_true", help="end when the story is told, instead of serving on")
    parser.add_argument("--grow", action="store_true", help="begin with one node: others join, leave, and are replaced")
    parsed = parser.parse_args(arguments)
    for ending in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(ending) is not signal.SIG_IGN:  # as `nohup` has it
            signal.signal(ending, _interrupt)
    directory = Path(tempfile.mkdtemp(prefix="typed-raft-demo-"))
    nodes = Nodes(directory, _free_addresses(GROWN if parsed.grow else NODES))
    code = 128 + signal.SIGINT
    try:
        held = (growing if parsed.grow else _story)(nodes)
        code = 0
        if not parsed.once:
            _stay(nodes)
    except ClusterError as error:
        sys.stderr.write(f"{error} The nodes' own words are in {directory}.\n")
        return 1
    except KeyboardInterrupt as interruption:
        held, code = True, sum(interruption.args) or code
    finally:
        nodes.stop()
    if held:
        shutil.rmtree(directory, ignore_errors=True)
    return code if held else 1


def _interrupt(number: int, _: object) -> None:
    """Like Ctrl-C, so that no node stays behind; but it ends with the code that shells give to this signal."""
    raise KeyboardInterrupt(128 + number)


def _free_addresses(count: int) -> tuple[Address, ...]:
    """Where nobody listens now."""
    with contextlib.ExitStack() as held:
        sockets = [held.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return tuple(Address(host="127.0.0.1", port=each.getsockname()[1]) for each in sockets)


def _story(nodes: Nodes) -> bool:
    first, *_ = nodes.addresses
    _say(f"Three nodes start: {', '.join(map(str, nodes.addresses))}.")
    for address in nodes.addresses:
        nodes.start(address)
    leader = until(lambda: _leader(nodes, first))
    _say(f"{leader} was elected. {CLIENTS} clients count, each at a node that does not lead.")
    ends = threading.Event()
    others = [address for address in nodes.addresses if address != leader]
    clients = [Counting(others[number % len(others)], ends) for number in range(CLIENTS)]
    for client in clients:
        client.start()
    time.sleep(2)
    nodes.kill(leader)
    _say(f"{leader} is killed, as by a power cut, after {_counted(clients)} increments.")
    successor = until(lambda: _leader(nodes, others[0], but=leader))
    _say(f"{successor} leads now.")
    time.sleep(1)
    nodes.start(leader)
    until(lambda: _is_level(nodes, others[0]))
    _say(f"{leader} is back, and has caught up.")
    ends.set()
    for client in clients:
        client.join(PATIENCE_S)
    with contextlib.closing(Asking(leader, Access())) as asking:
        return _judge(clients, asking.ask("GET", COUNTER))


def growing(nodes: Nodes) -> bool:
    """One node becomes five; the leader is removed, and one that is lost is replaced."""
    first, second, third, *others, last = nodes.addresses
    nodes.start(first, "--cluster", str(first))
    until(lambda: _leader(nodes, first))
    _say(f"One node starts, and is a cluster: {first}. {CLIENTS} clients count.")
    ends = threading.Event()
    clients = [Counting(first, ends) for _ in range(CLIENTS)]
    for client in clients:
        client.start()
    for address in (second, third, *others):
        nodes.start(address, "--join", str(first))
    until(lambda: _vote(first, GROWN - 1))
    _say(f"Four more have joined, caught up, and vote, after {_counted(clients)} increments.")
    for client, address in zip(clients, (second, second, *others), strict=False):
        client.address = address
    _change("remove", first, second)
    _say(f"{first}, which led, was removed: it let another one lead, and has ended by itself.")
    nodes.kill(third)
    _say(f"{third} is killed, and its disk is lost. A new node takes its place.")
    nodes.start(last, "--join", str(second), "--replace", _name(third, second))
    until(lambda: _vote(second, GROWN - 2, but=third))
    _say(f"{last} has caught up, and votes; {third} belongs to the cluster no more.")
    ends.set()
    for client in clients:
        client.join(PATIENCE_S)
    with contextlib.closing(Asking(last, Access())) as asking:
        return _judge(clients, asking.ask("GET", COUNTER))


def _vote(asked: Address, count: int, but: Address | None = None) -> Address | None:
    """Whether so many vote, and one does not belong any more."""
    with contextlib.suppress(ClusterError):
        known = members_of(asked, Access())["members"]
        voting = {each["address"] for each in known if each["standing"] == "voter"}
        if len(voting) == len(known) == count and str(but) not in voting:
            return asked
    return None


def _name(address: Address, asked: Address) -> str:
    known = members_of(asked, Access())["members"]
    return next(str(each["node"]) for each in known if each["address"] == str(address))


def _change(verb: str, address: Address, asked: Address) -> None:
    refusal = changed(verb, _name(address, asked), asked, Access())
    if refusal is not None:
        raise ClusterError(refusal)


def _judge(clients: list[Counting], value: object) -> bool:
    acknowledged, unknown = _counted(clients), sum(client.unknown for client in clients)
    held = isinstance(value, str) and acknowledged <= int(value) <= acknowledged + unknown
    longest_ms = 1000 * max(client.longest_s for client in clients)
    of_unknown = f", and {unknown} others may have been done or not" if unknown else ""
    _say(f"{acknowledged} increments were acknowledged{of_unknown}; the counter says {value}.")
    _say(f"The longest that any client waited was {longest_ms:.0f} ms. {'Nothing was lost.' if held else 'WRONG.'}")
    return held


def _counted(clients: list[Counting]) -> int:
    return sum(client.acknowledged for client in clients)


def _stay(nodes: Nodes) -> None:
    port = nodes.one().port
    _say(f"The nodes stay up until Ctrl-C. Try:  redis-cli -p {port} set greeting hello")
    _say(f"                             and:  typed-raft status 127.0.0.1:{port}")
    threading.Event().wait()


def _leader(nodes: Nodes, asked: Address, but: Address | None = None) -> Address | None:
    """Who leads, once it serves."""
    with contextlib.suppress(ClusterError):
        status = status_of(asked, Access())
        leading = [Address.parse(node.address) for node in status.nodes if node.node == status.leader]
        if status.serves and leading and leading[0] in nodes.addresses and leading[0] != but:
            return leading[0]
    return None


def _is_level(nodes: Nodes, asked: Address) -> Address | None:
    """Whether all are there, and nobody is far behind."""
    with contextlib.suppress(ClusterError):
        found = status_of(asked, Access()).nodes
        last = max(node.applied_index for node in found)
        if len(found) == len(nodes.addresses) and all(node.applied_index > last - 100 for node in found):
            return asked
    return None


def until(look: Callable[[], Address | None]) -> Address:
    """What it finds in the end; raises ClusterError when that takes too long."""
    deadline = time.monotonic() + PATIENCE_S
    while (found := look()) is None:
        if time.monotonic() > deadline:
            raise ClusterError(f"This took more than {PATIENCE_S:.0f} s.")
        time.sleep(0.1)
    return found


def _say(sentence: str) -> None:
    sys.stdout.write(f"{sentence}\n")
    sys.stdout.flush()
