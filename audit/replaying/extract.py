"""`typed-raft audit extract`: generates a pytest test that replays a range of one actor's deliveries."""

import argparse
import contextlib
import re
import shutil
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import Final

import msgspec

from audit.reading.files import ReadError
from audit.reading.memory import check_memory
from audit.reading.records import Did, Opened, Took
from audit.reading.selection import add_directory, directory_of, read_replica_trails
from audit.reading.trails import NodeTrail
from audit.replaying.caveats import replay_caveats
from audit.replaying.comparison import first_divergence, replay_of
from audit.replaying.failure import find_delivery
from audit.replaying.local_replies import differ_only_in_local_replies
from audit.replaying.points import processes_of
from audit.replaying.replay import PortResult, Replay, ReplayError, is_from_host, method_results
from audit.replaying.stage import Doings, group_by_receiver
from messages.recorded_names import class_name
from util.installation import IS_CHECKOUT, ROOT
from util.program_name import quoted
from util.secret_values import without_password_hashes
from util.text_files import STANDARD_STREAM
from util.wording import reason_of

_DESCRIPTION: Final = """\
Generate a pytest test that delivers recorded messages to one isolated actor and compares its output with the trail.
Deliveries before the range are replayed without being compared. The range is given in delivery numbers of the actor,
not in seconds; `timeline --places` shows them."""
_EPILOG: Final = """\
example:
  typed-raft audit extract --node 0001 --actor consensus --from 12 --to 20 -o tests/test_regression.py

Exit code: 0 on success; 2 if the deliveries are missing or damaged, the output file exists, or on a usage error."""

_GATEWAY: Final = "gateway"
_LOG_STORE: Final = "log_store"
_PORTS: Final = frozenset({"datagrams", "objects", "storage", "timer"})


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryRange:
    """Deliveries `first` to `last` of one actor, each with its expected output, and all deliveries before them.

    `restored` holds the start-up messages that gave Consensus the contents of the replica's storage.
    """

    opened: Opened
    actor: str
    first: int
    last: int
    restored: tuple[Took, ...]
    before: tuple[Took, ...]
    deliveries: tuple[tuple[Took, Doings], ...]
    methods: Sequence[PortResult] = ()
    """The results of the store's methods, long scripts and clock readings."""


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Add the options and help text of `audit extract` to `parser`."""
    parser.description = _DESCRIPTION
    parser.epilog = _EPILOG
    add_directory(parser)
    parser.add_argument("--node", metavar="N", required=True, help="replica (0001), or one of its processes (0001.2)")
    parser.add_argument("--actor", metavar="A", required=True, help="actor name, such as consensus or replicator/0002")
    parser.add_argument(
        "--from", dest="first", metavar="K", type=int, default=1, help="first delivery number (default: 1)"
    )
    parser.add_argument(
        "--to",
        dest="last",
        metavar="L",
        type=int,
        help="last delivery number (default: the last one recorded)",
    )
    parser.add_argument(
        "-o",
        "--output",
        metavar="FILE",
        type=Path,
        help="output file, or - for stdout (default: named after the range)",
    )


def run(parsed: argparse.Namespace) -> int:
    """Write the generated test to a new file and print its path."""
    directory: Path = directory_of(parsed)
    trails = read_replica_trails(directory, "extract")
    check_memory("extract", trails)
    trail = _process_with(processes_of(trails, parsed.node), parsed.actor, max(parsed.first, parsed.last or 0))
    stretch = extract_range(trail, parsed.actor, parsed.first, parsed.last)
    path: Path = parsed.output or Path(f"test_{_identifier(stretch)}.py")
    is_elsewhere = IS_CHECKOUT and not (Path.cwd() == ROOT and path.resolve().is_relative_to(ROOT))
    source = generate_test(stretch, ROOT if is_elsewhere else None)
    if str(path) == STANDARD_STREAM:
        print(source, end="")
    else:
        try:
            with path.open("x", encoding="utf-8") as file:
                file.write(source)
        except OSError as error:
            raise ReadError(f"Cannot write the test to {path}: {reason_of(error)}.") from error
        print(f"Wrote {path}; run it with: {_command_for(path)}")
    sys.stderr.writelines(f"{trail.name}: {each}\n" for each in _caveats(trail, stretch.actor, stretch.last))
    return 0


def _caveats(trail: NodeTrail, actor: str, n: int) -> Iterator[str]:
    """Yield the reasons why a test of the deliveries to `actor`, up to number `n`, may fail with this code."""
    try:
        replay_of(trail)
    except ReplayError as error:
        yield f"the test cannot run: {error}"
        return
    if last := find_delivery(trail, actor, n):
        divergence = first_divergence(trail, last.position + 1)
        yield from replay_caveats(trail, divergence, "The test expects the recorded output, so it may fail")


def _process_with(processes: Sequence[NodeTrail], actor: str, n: int) -> NodeTrail:
    """Return the first process that has a delivery. Each numbers its own from 1, so say so if there is a choice."""
    trail = next((each for each in processes if find_delivery(each, actor, n)), processes[0])
    if len(processes) > 1:
        others = ", ".join(f"{each.node}.{each.incarnation}" for each in processes if each is not trail)
        sys.stderr.write(
            f"{trail.node} has restarted, and each process numbers its deliveries from 1. "
            f"Using {trail.node}.{trail.incarnation}; --node can also name {others}.\n"
        )
    return trail


def _command_for(test: Path) -> str:
    """Return the command that runs a generated test in this environment, which may be inactive or lack pytest."""
    is_active = Path(shutil.which("python") or "").parent == Path(sys.executable).parent
    runner = " -m pytest" if test.suffix == ".py" and find_spec("pytest") else ""
    return f"{'python' if is_active else quoted(sys.executable)}{runner} {quoted(test)}"


def extract_range(trail: NodeTrail, actor: str, first: int, last: int | None) -> DeliveryRange:
    """Extract deliveries `first` to `last` of `actor`. Raises ReadError if any is missing or damaged."""
    if trail.opened is None or not trail.is_complete_from_start:
        raise ReadError(f"The beginning of the trail of {trail.name} is missing, so its actors cannot be rebuilt.")
    taken = [each.record for each in trail.records if isinstance(each.record, Took) and each.record.actor == actor]
    if not taken:
        raise ReadError(f"The trail of {trail.name} has no delivery to {actor!r}; its actors: {_actors(trail)}.")
    end = taken[-1].n if last is None else last
    _check_numbers(trail.name, actor, [took.n for took in taken], first, end)
    _check_damage(trail, actor)
    restored = _restored(trail) if actor == _LOG_STORE else ()
    own = (
        each
        for each in trail.records
        if isinstance(each.record, Did) and each.record.actor == actor and each.record.n <= end
    )
    methods = method_results(own)
    replayed = _replayed(trail.opened, restored, taken[:end], methods)
    done = _completed(_recorded(trail, actor), replayed, len(taken), gaps=trail.has_gaps)
    if actor == _GATEWAY:
        _adopt_local_replies(done, replayed)
    return DeliveryRange(
        opened=trail.opened if actor == _GATEWAY else trail.opened.without_password(),
        actor=actor,
        first=first,
        last=end,
        restored=restored,
        before=tuple(taken[: first - 1]),
        deliveries=tuple((took, done[took.n]) for took in taken[first - 1 : end]),
        methods=methods,
    )


def _restored(trail: NodeTrail) -> tuple[Took, ...]:
    """Return the start-up messages that carry the stored snapshot and log, from which a test can rebuild the storage.

    They are delivered to the Consensus actor, so they are not among the log store's own messages.
    """
    taken = (each.record for each in trail.records if isinstance(each.record, Took))
    return tuple(took for took in taken if took.type in {"RestoredChunk", "Restored"})


def _check_numbers(name: str, actor: str, there: Sequence[int], first: int, last: int) -> None:
    """Raise ReadError unless deliveries 1 to `last` are all present: an actor's state depends on all of them."""
    whole = next((n - 1 for n, found in enumerate(there, start=1) if found != n), len(there))
    for asked in (first, last):
        if whole < asked <= there[-1]:
            raise ReadError(f"The trail of {name} lacks delivery {whole + 1} of {actor}: choose an earlier range.")
        if not 1 <= asked <= whole:
            raise ReadError(
                f"The trail of {name} holds deliveries 1 to {there[-1]} of {actor}: {asked} is out of range."
            )
    if first > last:
        raise ReadError(f"--from {first} must not be greater than --to {last}.")


def _check_damage(trail: NodeTrail, actor: str) -> None:
    """Raise ReadError if any input or output record of `actor` is damaged: a test built on it would prove nothing."""
    for each in trail.records:
        match each.record:
            case Took(actor=name, by=by) if actor in {name, by and by[0]} and each.position in trail.damaged:
                raise ReadError(f"Cannot generate the test: the record at {each.place} is damaged.")
            case Did(actor=name) if name == actor and each.position in trail.damaged:
                raise ReadError(f"Cannot generate the test: the record at {each.place} is damaged.")
            case _:
                pass


def _actors(trail: NodeTrail) -> str:
    names = {each.record.actor for each in trail.records if isinstance(each.record, Took)}
    return ", ".join(sorted(names)) or "none (its trail level records no messages)"


def _recorded(trail: NodeTrail, actor: str) -> dict[int, Doings]:
    """Return the recorded output of `actor`, by delivery number."""
    found: dict[int, Doings] = {}
    for located in trail.records:
        match located.record:
            case Took(by=(sender, n)) as took if sender == actor and not is_from_host(took):
                found.setdefault(n, {}).setdefault(took.actor, []).append((took.type, bytes(took.message).decode()))
            case Did(actor=name, n=n) as did if name == actor:
                found.setdefault(n, {}).setdefault(did.port, []).append((did.call, bytes(did.value).decode()))
            case _:
                pass
    return found


def _replayed(
    opened: Opened, restored: Sequence[Took], taken: Sequence[Took], methods: Sequence[PortResult]
) -> dict[int, Doings]:
    """Replay the deliveries with the current code and return their output. An exception ends the replay early."""
    found: dict[int, Doings] = {took.n: {} for took in taken}
    with contextlib.suppress(Exception):  # the generated test will show the exception
        replay = Replay(opened, methods=methods)
        for took in restored:
            replay.restore(took.type, took.message)
        for took in taken:
            found[took.n] = group_by_receiver(replay.deliver(took))
    return found


def _completed(recorded: dict[int, Doings], now: dict[int, Doings], last: int, *, gaps: bool) -> dict[int, Doings]:
    """Fill in, from the replay, the output that the trail lacks because it ended first or has gaps.

    Mailboxes are FIFO, and an actor finishes its port calls before its next delivery. So without gaps, only the final
    messages to each receiver and the port calls of delivery `last` can be missing.
    """
    latest = {receiver: n for n in sorted(recorded) for receiver in recorded[n]}
    complete: dict[int, Doings] = {}
    for n, does_now in now.items():
        complete[n] = dict(recorded.get(n, {}))
        for receiver, does in does_now.items():
            did = complete[n].get(receiver, [])
            is_open = n == last if receiver in _PORTS else n >= latest.get(receiver, 0)
            if (gaps or is_open) and len(did) < len(does) and does[: len(did)] == did:
                complete[n][receiver] = does
    return complete


def _adopt_local_replies(expected: dict[int, Doings], now: dict[int, Doings]) -> None:
    """Make `expected` contain the replayed replies to commands such as INFO inside MULTI, which no test can repeat."""
    for n, does_now in now.items():
        for receiver, did in expected[n].items():
            for place, ((kind, recorded), does) in enumerate(zip(did, does_now.get(receiver, ()), strict=False)):
                if does[0] == kind and does[1] != recorded and differ_only_in_local_replies(kind, does[1], recorded):
                    did[place] = does


def generate_test(stretch: DeliveryRange, checkout: Path | None = None) -> str:
    """Return the source code of the pytest test for a range of deliveries. It falls back on the code in `checkout`.

    Only the gateway and the store compute with passwords' hashes, so the tests of other actors do not have them.
    """
    source = "\n".join(_source(stretch, checkout)) + "\n"
    return source if stretch.actor in {_GATEWAY, "store"} else without_password_hashes(source.encode()).decode()


def _source(stretch: DeliveryRange, checkout: Path | None) -> Iterator[str]:
    """Yield the lines of the test: plain ASCII, with formatting turned off because it is mostly recorded data."""
    opened = stretch.opened
    numbers = f"{stretch.first} to {stretch.last}"
    yield f'"""Deliveries {numbers} of {stretch.actor}, replica {opened.node}, from its trail."""'
    yield ""
    yield "# ruff: noqa: E501  # recorded messages are kept verbatim"
    yield "# fmt: off"
    yield ""
    if checkout is not None:
        yield "import sys\nfrom importlib.util import find_spec\n"
        yield 'if not getattr(find_spec("typed_raft"), "origin", None):  # not installed: use the checkout'
        yield f"    sys.path.insert(0, {str(checkout)!a})"
        yield ""
    yield "from typed_raft.replay import ActorStage, Doings"
    yield ""
    yield f"OPENED = {msgspec.json.encode(opened).decode()!a}"
    yield ""
    if stretch.restored:
        yield "RESTORED: tuple[tuple[str, str], ...] = ("
        yield from (f"    ({class_name(took.type)!a}, {_json(took)})," for took in stretch.restored)
        yield ")"
        yield '"""Storage contents at start-up, as the messages that Consensus received."""'
        yield ""
    if stretch.methods:
        yield "METHODS: tuple[str, ...] = ("
        yield from (f"    {msgspec.json.encode(each).decode()!a}," for each in stretch.methods)
        yield ")"
        yield '"""The results of methods, long scripts and clock readings."""'
        yield ""
    yield "BEFORE: tuple[tuple[str, str], ...] = ("
    yield from (f"    ({class_name(took.type)!a}, {_json(took)})," for took in stretch.before)
    yield ")"
    yield '"""Earlier deliveries that set up the state, as (message class, JSON)."""'
    yield ""
    yield "DELIVERIES: tuple[tuple[str, str, Doings], ...] = ("
    for took, done in stretch.deliveries:
        yield from _delivery(took, done)
    yield ")"
    yield '"""Deliveries under test, as (message class, JSON, recorded output by receiver or port)."""'
    yield ""
    yield ""
    yield f"def test_{_identifier(stretch)}() -> None:"
    yield '    """The actor produces the recorded output."""'
    inputs = f"{', RESTORED' if stretch.restored else ''}{', methods=METHODS' if stretch.methods else ''}"
    yield f"    actor = ActorStage({stretch.actor!a}, OPENED, BEFORE{inputs})"
    yield f"    for number, (kind, message, recorded) in enumerate(DELIVERIES, start={stretch.first}):"
    yield "        replayed = actor.deliver(kind, message)"
    yield '        assert replayed == recorded, f"delivery {number}"'
    yield '\n\nif __name__ == "__main__":'
    yield f"    test_{_identifier(stretch)}()"
    yield '    print("1 passed")'


def _delivery(took: Took, done: Doings) -> Iterator[str]:
    by = "from outside" if took.by is None else f"sent by {took.by[0]}, in its delivery {took.by[1]}"
    yield f"    # delivery {took.n}, {by}"
    yield f"    ({class_name(took.type)!a}, {_json(took)}, {{"
    for receiver, does in done.items():
        yield f"        {receiver!a}: ["
        yield from (f"            ({class_name(name)!a}, {value!a})," for name, value in does)
        yield "        ],"
    yield "    }),"


def _json(took: Took) -> str:
    return ascii(bytes(took.message).decode())


def _identifier(stretch: DeliveryRange) -> str:
    actor = re.sub(r"\W", "_", stretch.actor)
    return f"{actor}_of_{stretch.opened.node}_from_{stretch.first}_to_{stretch.last}"
