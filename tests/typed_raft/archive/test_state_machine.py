"""The real archiver under generated faults: every restore equals the model's state, or is refused with the cause."""

import math
import re
import tempfile
from contextlib import ExitStack, closing
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace

import pytest
from hypothesis import Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule, run_state_machine_as_test

from server.backup.format import BackupError
from tests.sizes import sized
from tests.typed_raft.archive.memory_store import FAULTS, Crash, MemoryStore
from tests.typed_raft.archive.rig import Node, connect, records_of
from typed_raft.admin.node_client import Access
from typed_raft.archive import archiver, catalog, headers
from typed_raft.archive.archiver import Archiver, WrongArchiveError
from typed_raft.archive.clock_steps import StepDetector
from typed_raft.archive.files import base_head, segment_head
from typed_raft.archive.housekeeping import Housekeeper
from typed_raft.archive.options import ArchiveOptions
from typed_raft.archive.replay import recover_state
from typed_raft.archive.targets import find_state
from typed_raft.archive.timeline import Timeline
from typed_raft.archive.times import AtIndex, AtTime

pytestmark = pytest.mark.sweep

KEEP_S = 3000
COMMANDS = st.sampled_from(["INCR n", "INCR n", "RPUSH l x", "HINCRBY h f 1", "FLUSHALL", "SWAPDB 0 1"])
SECONDS = st.sampled_from([1, 1, 12, 700, 4000])
CAUSES = re.compile(
    "is not an archive|has no complete base backup|mixes several|does not have the (newest )?state|has no single state"
    "|has no time"
)


@dataclass
class Period:
    """A time without a step of the cluster's clock, and the time of each write in it by its index."""

    index: int
    start_ms: int
    is_start_seen: bool = False
    """True if an archiver read the clock just before and after the step with which it began."""
    end_ms: int | None = None
    writes: dict[int, int] = field(default_factory=dict)

    def index_at(self, unix_ms: int) -> int:
        return max((index for index, at in self.writes.items() if at <= unix_ms), default=self.index)


@dataclass
class Process:
    """An archiver, and its own connection to the store."""

    archiver: Archiver
    store: MemoryStore


class ArchiveMachine(RuleBasedStateMachine):
    """One cluster, up to two archivers of one archive, and a copy whose destination is never emptied."""

    def __init__(self) -> None:
        super().__init__()
        self.stack = ExitStack()
        self.node = Node(Path(self.stack.enter_context(tempfile.TemporaryDirectory())))
        self.stack.enter_context(closing(self.node.storage))
        self.patch = self.stack.enter_context(pytest.MonkeyPatch.context())
        connect(self.patch, lambda: self.node)
        self.patch.setattr(catalog, "store_at", lambda store: store)
        self.patch.setattr(archiver, "LogSource", lambda *_: self.node)
        self.live, self.copy = MemoryStore(self.clock), MemoryStore(self.clock)
        self.processes: list[Process] = []
        self.has_rivals = False
        self.log = []
        self.periods = [Period(1, self.node.now_ms)]
        self.entry_times = {}
        """The time of each write whose entry has one, by its index."""
        self.current_until_s = {}
        """For each earlier index, the true time at which the next was written."""
        self.promised = set()
        """The indexes that the live archive has offered."""

    def clock(self) -> float:
        return self.node.true_s

    @initialize(is_remote=st.booleans(), forbids_deletion=st.sampled_from([False, False, True]))
    def begin(self, is_remote, forbids_deletion) -> None:
        self.is_remote, self.forbids_deletion = is_remote, forbids_deletion
        self.tick(1)
        self.tick(1)

    def teardown(self) -> None:
        self.stack.close()

    # --- the cluster -------------------------------------------------------------------------------------------

    @rule(commands=st.lists(COMMANDS, min_size=1, max_size=3), has_time=st.sampled_from([True] * 7 + [False]))
    def write(self, commands, has_time=True) -> None:
        for command in commands:
            index = self.node.run(*command.split(), has_time=has_time)
            self.periods[-1].writes[index] = self.node.now_ms
            if has_time:
                self.entry_times[index] = self.node.now_ms
            self.current_until_s[index - 1] = self.clock()

    @rule(pauses=st.lists(SECONDS, min_size=1, max_size=4), command=COMMANDS)
    def write_while_archived(self, pauses, command) -> None:
        for seconds in pauses:
            self.write([command])
            self.tick(seconds)

    @rule(is_compacted=st.booleans())
    def fail_over(self, is_compacted) -> None:
        self.current_until_s[self.node.position.index] = self.clock()
        self.node.elect()
        if is_compacted:
            self.node.compact()

    @rule(seconds=st.sampled_from([30, -30, 5000, -5000, 2_600_000, -2_600_000]), is_watched=st.booleans())
    def step_clock(self, seconds, is_watched) -> None:
        is_seen = is_watched and self.poll()
        logged, self.periods[-1].end_ms = len(self.log), self.node.now_ms
        self.node.step_clock(seconds)
        period = Period(self.node.position.index, self.node.now_ms)
        self.periods.append(period)
        period.is_start_seen = is_seen and self.poll() and "archive.gap" not in self.events(logged)

    @rule(seconds=st.sampled_from([86_000, -86_000]), commands=st.lists(COMMANDS, max_size=1), is_watched=st.booleans())
    def clock_excursion(self, seconds, commands, is_watched) -> None:
        self.step_clock(seconds, is_watched)
        self.write(commands)
        self.tick(4)
        self.step_clock(-seconds, is_watched)

    @rule(command=COMMANDS, seconds=SECONDS, first_step_s=st.sampled_from([86_000, -86_000]))
    def clock_excursion_while_no_archiver_runs(self, command, seconds, first_step_s) -> None:
        self.write_while_archived([1], command)
        self.processes = []
        self.pause_archivers(seconds)
        self.clock_excursion_while_archivers_pause(command, seconds, first_step_s)
        self.restore_times(command)

    @rule(command=COMMANDS, seconds=SECONDS, first_step_s=st.sampled_from([86_000, -86_000]))
    def clock_excursion_while_archivers_pause(self, command, seconds, first_step_s) -> None:
        for step_s in (first_step_s, -first_step_s):
            self.step_clock(step_s, is_watched=False)
            self.pause_archivers(seconds)
            self.write([command])

    @rule(seconds=SECONDS)
    def pause_archivers(self, seconds) -> None:
        self.node.now_ms += 1000 * seconds

    # --- the archivers -----------------------------------------------------------------------------------------

    @rule(seconds=SECONDS)
    def tick(self, seconds, only=None) -> None:
        """Let time pass, and the archivers work. A supervisor restarts the last one that has exited."""
        self.node.now_ms += 1000 * seconds
        if not self.processes:
            self.start()
        for process in self.processes[:only]:
            self.work(process)

    @rule(after=st.integers(0, 12), fault=st.sampled_from(FAULTS), seconds=SECONDS)
    def fail(self, after, fault, seconds) -> None:
        for process in self.processes[:1]:
            process.store.faults = [None] * after + [fault]
        self.write(["INCR n"])
        self.tick(seconds)

    @rule(faults=st.permutations(FAULTS))
    def fail_log_write_and_recover(self, faults) -> None:
        for fault in faults[:3]:
            self.fail(0, fault, 1)
            self.recover()

    @rule()
    def kill(self) -> None:
        del self.processes[:1]

    @rule(seconds=SECONDS, command=COMMANDS)
    def start_second_archiver(self, seconds, command) -> None:
        """Start another, which runs alone at first, as if the first were suspended."""
        if len(self.processes) == 1:
            self.has_rivals = True
            self.start()
            for _ in range(3):
                self.write([command])
                self.tick(seconds, only=1)

    @rule()
    def recover(self) -> None:
        """Once the faults end, the archivers catch up without help."""
        for process in self.processes:
            process.store.faults = []
        for _ in range(4):
            self.tick(700)
        assert self.restored(self.live, None) == self.node.position.index, "the archiver is stuck"
        assert not catalog.open_catalog(self.live).is_mixed

    @rule(command=COMMANDS)
    def terminate(self, command) -> None:
        if self.poll():
            self.write([command])
            process, self.waits = self.processes.pop(), 0
            process.archiver.stop()
            with pytest.MonkeyPatch.context() as patch:
                clock = SimpleNamespace(monotonic=self.clock, sleep=lambda _: self.wait_for_base(process))
                patch.setattr(archiver, "time", clock)
                process.archiver.follow()
            assert self.restored(self.live, None) == self.node.position.index, "the last writes are missing"

    def wait_for_base(self, process) -> None:
        self.waits += 1
        assert self.waits < 200, "the archiver is stuck"
        self.node.now_ms += 10_000
        process.archiver.bases.step()

    def start(self) -> None:
        store = MemoryStore(self.clock, self.live.contents)
        store.is_remote, store.forbids_deletion = self.is_remote, self.forbids_deletion
        options = ArchiveOptions(
            store=store,
            addresses=(Node.address,),
            access=Access(),
            keep_s=KEEP_S,
            base_every_s=1000,
            monotonic=self.clock,
            wall_clock=self.clock,
        )
        self.processes.insert(0, Process(Archiver(options, self.log.append), store))

    def work(self, process) -> None:
        try:
            while not process.archiver.step(self.node):
                pass
            process.archiver.bases.watch()
            process.archiver.bases.step()
        except (Crash, WrongArchiveError) as error:
            assert isinstance(error, Crash) or self.has_rivals, error  # noqa: PT017
            self.processes.remove(process)

    def poll(self) -> bool:
        """Let the archiver work. Return True if it is the only one, and free of faults."""
        self.tick(0)
        if len(self.processes) != 1 or self.processes[0].store.faults or self.has_rivals:
            return False
        self.tick(0)
        return True

    def events(self, since) -> list[str]:
        return [each.event for each in self.log[since:]]

    # --- the copy ----------------------------------------------------------------------------------------------

    @rule(omitted=st.sets(st.integers(0, 20), max_size=3))
    def make_copy(self, omitted=()) -> None:
        names = sorted(self.live.contents, reverse=True)
        self.copy.contents |= {name: self.live.contents[name] for n, name in enumerate(names) if n not in omitted}
        self.check_everything(self.copy)

    @rule(writes=st.integers(1, 3))
    def replace_disk(self, writes) -> None:
        """The archive is lost after it was copied, and a new one is copied to the same destination."""
        self.copy.contents |= self.live.contents
        self.live, self.processes, self.promised, self.has_rivals = MemoryStore(self.clock), [], set(), False
        for period in self.periods:
            period.is_start_seen = False
        self.tick(1)
        self.write_while_archived([1] * writes, "INCR n")
        self.make_copy()

    # --- checks ------------------------------------------------------------------------------------------------

    @invariant()
    def retention_period_stays_restorable(self) -> None:
        if self.live.contents:
            ranges = catalog.open_catalog(self.live).ranges()
            offered = {index for each in ranges for index in range(each.first_index, each.last_index + 1)}
            lost = {index for index in self.promised - offered if self.is_within_keep(index)}
            assert not lost, "history was deleted"
            self.promised |= offered

    def is_within_keep(self, index) -> bool:
        return self.current_until_s.get(index, self.clock()) > self.clock() - KEEP_S

    @rule(back=st.integers(0, 20), is_copy=st.booleans())
    def restore_index(self, back, is_copy) -> None:
        index = max(1, self.node.position.index - back)
        assert self.restored(self.copy if is_copy else self.live, AtIndex(index)) in {index, None}

    @rule(command=COMMANDS)
    def restore_times(self, command) -> None:
        self.write_while_archived([1], command)
        self.check_everything(self.live)

    def restored(self, store, target) -> int | None:
        """Restore, compare the data with the model's, and return the index; None if it is refused."""
        try:
            state = recover_state(store, target, lambda _: None)
        except BackupError as error:
            assert CAUSES.search(str(error)), error  # noqa: PT017
            return None
        assert records_of(state) == self.node.states[state.index]
        return state.index

    def stored_indexes(self, store) -> list[int]:
        return [
            base_head(each).index if each.name.startswith("base") else segment_head(each).end.index
            for each in store.files()
        ]

    def check_everything(self, store) -> None:
        if not store.contents:
            return
        if (newest := self.restored(store, None)) is not None:
            assert newest == max(self.stored_indexes(store)), "an older state was restored as the newest"
        found = catalog.open_catalog(store)
        times = {at for each in self.periods for at in (each.start_ms, each.end_ms, *each.writes.values()) if at}
        for unix_ms in sorted({at + offset for at in times for offset in (-1, 0, 500)}):
            try:
                index = find_state(found, AtTime(unix_ms)).last_index
            except BackupError as error:
                assert CAUSES.search(str(error)), error  # noqa: PT017
            else:
                self.check_time(found, unix_ms, index)

    def check_time(self, found, unix_ms, index) -> None:
        """The state must be from a moment at which the clock showed the time, or passed it without being seen."""
        is_live, states = found.store is self.live, self.node.states
        showing = [each for each in self.periods if each.start_ms <= unix_ms <= (each.end_ms or self.node.now_ms)]
        possible = [states[each.index_at(unix_ms)] for each in showing]
        was_shown = states[index] in possible
        for before, period in zip(self.periods, self.periods[1:], strict=False):
            if before.end_ms < unix_ms < period.start_ms and not (period.is_start_seen and is_live):
                possible.append(states[period.index])
        assert states[index] in possible, "a time gave the state of another"
        for period in showing if is_live else ():
            last = period.index_at(unix_ms)
            needed = last + 1 if last == period.index else last  # the next write shows the step back
            is_archived = any(each.first_index < last and needed <= each.last_index for each in found.ranges())
            is_evident = last != period.index or (not was_shown and needed in period.writes and self.is_step_back(last))
            assert index >= last or not (is_archived and is_evident), "a time gave old data"
            has_next = any(each.first_index < last < each.last_index for each in found.ranges())
            assert was_shown or index <= last or not (has_next and self.is_step_back(last)), "a time gave later data"

    def is_step_back(self, index) -> bool:
        """True if the entry after this one has a clearly earlier time."""
        return self.entry_times.get(index + 1, math.inf) < self.entry_times.get(index, -math.inf) - 2000


def run_machine(examples: int, **more) -> None:
    run_state_machine_as_test(ArchiveMachine, settings=settings(max_examples=examples, stateful_step_count=25, **more))


def test_every_restore_of_an_archive_equals_the_model_or_is_refused() -> None:
    run_machine(sized(400, sample=25))


def test_time_just_before_a_step_is_not_taken_from_an_earlier_step_that_no_archiver_saw() -> None:
    machine = ArchiveMachine()
    with machine.stack:
        machine.begin(is_remote=False, forbids_deletion=False)
        machine.recover()
        machine.clock_excursion(-86_000, [], is_watched=False)
        machine.start_second_archiver(1, "INCR n")
        machine.clock_excursion(-86_000, ["INCR n"], is_watched=False)
        machine.restore_times("INCR n")  # compares the state at each time with the model's


def test_time_just_after_a_step_back_is_not_taken_from_an_excursion_before_a_gap() -> None:
    machine = ArchiveMachine()
    with machine.stack:
        machine.begin(is_remote=False, forbids_deletion=True)
        machine.clock_excursion_while_no_archiver_runs("FLUSHALL", 700, -86_000)
        machine.recover()
        machine.write(["INCR n"])
        machine.fail_over(is_compacted=True)
        machine.recover()
        machine.clock_excursion_while_no_archiver_runs("FLUSHALL", 1, -86_000)  # compares each time with the model


def ignore_clock_steps(patch) -> None:
    def note(self, _index, unix_ms, _elapsed_ms=None) -> None:
        self.until_ms = max(self.until_ms, unix_ms - 1)

    patch.setattr(StepDetector, "note_entry", note)
    patch.setattr(StepDetector, "note_reading", lambda self, index, unix_ms, *_: note(self, index, unix_ms + 1))


def end_a_step_back_at_the_next_write(patch) -> None:
    index_in = Timeline._index_in
    patch.setattr(Timeline, "_index_in", lambda self, period, at: (index_in(self, period, at)[0], at, at))


def begin_a_step_back_at_the_last_reading(patch) -> None:
    patch.setattr("typed_raft.archive.timeline._may_have_run_on", lambda *_: False)


def prune_by_cluster_time(patch) -> None:
    def oldest_needed(found, _now, keep_s) -> int:
        return max((each.number for each in found.bases if each.unix_ms <= times[-1] - 1000 * keep_s), default=0)

    times, tidy = [], Housekeeper.tidy
    patch.setattr(Housekeeper, "tidy", lambda self, *now: times.append(now[0]) or tidy(self, *now))
    patch.setattr("typed_raft.archive.housekeeping.oldest_needed", oldest_needed)


def ignore_other_archives(patch) -> None:
    read = headers.Headers.__init__
    patch.setattr(archiver.secrets, "token_hex", lambda _: "")
    patch.setattr(headers.Headers, "__init__", lambda self, store, _, *more: read(self, store, 0, *more))


def retry_a_taken_name_forever(patch) -> None:
    def is_stored(*_) -> bool:
        raise BackupError("It already exists.")

    patch.setattr(archiver, "is_stored", is_stored)


def stop_at_once(patch) -> None:
    patch.setattr(Archiver, "follow", lambda _: None)


@pytest.mark.parametrize(
    ("remove_fix", "failure"),
    [
        (ignore_clock_steps, "a time gave"),
        (end_a_step_back_at_the_next_write, "a time gave old data"),
        (begin_a_step_back_at_the_last_reading, "a time gave later data"),
        (prune_by_cluster_time, "history was deleted"),
        (ignore_other_archives, "an older state was restored as the newest"),
        (retry_a_taken_name_forever, "the archiver is stuck|the last writes are missing"),
        (stop_at_once, "the last writes are missing"),
    ],
)
@pytest.mark.repeat
def test_state_machine_finds_a_planted_fault_of_the_archiver(remove_fix, failure, monkeypatch) -> None:
    remove_fix(monkeypatch)
    with pytest.raises(AssertionError, match=failure):
        run_machine(2000, phases=[Phase.generate], report_multiple_bugs=False, derandomize=True, database=None)
