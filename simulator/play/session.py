"""A session: a cluster, and the commands that have changed it.

In virtual time, those commands determine the state. So `undo`, the page and the trail each run them on a new cluster.
Those for the next few `undo` commands are prepared while the prompt waits.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from actors.machines.machine import VARIABLE
from simulator.explain.conclusion import append_verdict
from simulator.manual.cluster import Cluster
from simulator.manual.profiles import EXTENDED, PROFILES, Profile
from simulator.play.captions import SAVED, Captions
from simulator.play.commands import Commands, pending_text
from simulator.play.language import VIRTUAL_ONLY, CommandError, help_lines, parse, usage
from simulator.play.real import RealCluster
from simulator.report import trails
from simulator.report.output_paths import check_file
from simulator.scenarios.loading import ConfigError
from simulator.virtual.stepped.cluster import SteppedCluster
from util.presence import exists, is_file
from util.program_name import command, quoted
from util.tables import aligned
from util.wording import counted, reason_of

NEEDS_VIRTUAL: Final = (
    f"These commands need virtual time, so they do not work with --replica: {', '.join(VIRTUAL_ONLY)}."
)
_LEGEND: Final = "t1: created in term 1; *: committed, which a follower learns from the next append"
_SPARES: Final = 5


@dataclass(slots=True)
class _Spare:
    """A cluster for `undo`, and the number of commands of the history that it has run."""

    cluster: SteppedCluster
    commands: int = 0


class _Result(NamedTuple):
    """The lines that a command prints, and whether it has missed its effect."""

    lines: list[str]
    has_missed: bool = False


class Session:
    """Executes lines of input. `options` are the command-line options that create the same cluster."""

    def __init__(self, cluster: SteppedCluster | RealCluster, options: str = "") -> None:
        self.cluster = cluster
        self._options: Final = options
        self._first_profile = cluster.profile
        """The profile with which the history begins."""
        self.history: Final[list[str]] = []
        self.pages: Final[list[Path]] = []
        """The pages to draw at the end, when real processes have completed their trails."""
        self.script: Sequence[str] = ()
        """The lines of the lesson or file that the session follows, whose comments become the page's captions."""
        self.has_quit = False
        self.has_missed = False
        """True if the latest line was executed, but has not had its effect."""
        self._undo_points: Final[list[int]] = []
        """The lengths of the history to which `undo` goes back."""
        self._spares: Final[list[_Spare]] = []
        """The clusters for the last of those points, the latest first."""

    def execute(self, line: str) -> list[str]:
        """Execute a line, and return the lines to print. Raises `CommandError`."""
        name, words, _ = parse(line)
        cluster, lines, self.has_missed = self.cluster, [], False
        match name:
            case "" | "quit":
                self.has_quit = bool(name)
            case "help":
                lines = help_lines(*words) + [NEEDS_VIRTUAL] * (isinstance(cluster, RealCluster) and not words)
            case "status":
                lines = [*aligned(list(cluster.status()))]
                lines += [f"Partition: {cluster.sides()}"] if cluster.sides() else []
                lines += [pending_text(cluster, each) for each in cluster.pending]
            case _ if name in VIRTUAL_ONLY and isinstance(cluster, RealCluster):
                raise CommandError(NEEDS_VIRTUAL)
            case "logs" if isinstance(cluster, SteppedCluster):
                lines = [*aligned(list(cluster.logs()), right={0}), _LEGEND]
            case "undo":
                lines = [self._undo()]
            case "save" | "page":
                lines = [self._write(name, words[0])]
            case _:
                lines, self.has_missed = (
                    _change_real(cluster, line)
                    if isinstance(cluster, RealCluster)
                    else self._change_virtual(cluster, line)
                )
                self._undo_points.append(len(self.history))
                self.history.append(line.strip())
        return lines

    def _change_virtual(self, cluster: SteppedCluster, line: str) -> _Result:
        self.cluster, result = self._after(cluster, line)
        return result

    def _after(self, cluster: SteppedCluster, line: str) -> tuple[SteppedCluster, _Result]:
        """Execute a command. Return the cluster, which is a new one after `profile`, and the result."""
        if (profile := _profile_in(line)) is None:
            return cluster, _change(cluster, line)
        said = f"A new cluster has started, and 0000 leads it. Rules: {profile.rules}."
        return self._new_cluster(profile), _Result([said])

    def idle(self, must_stop: Callable[[], bool]) -> None:
        """Use the time between two commands: route the messages of real processes, or prepare for `undo`."""
        if isinstance(self.cluster, RealCluster):
            self.cluster.is_interrupted = False
            self.cluster.run_until(must_stop, math.inf)
            return
        for place in range(min(_SPARES, len(self._undo_points))):
            if not self._prepare_spare(place, must_stop):
                break

    def _prepare_spare(self, place: int, must_stop: Callable[[], bool]) -> bool:
        """Bring a spare cluster towards its point, by at least one step if it lags. Return False if stopped."""
        if place == len(self._spares):
            self._spares.append(_Spare(self._new_cluster(self._first_profile)))
            if must_stop():
                return False
        spare = self._spares[place]
        for line in self.history[spare.commands : self._undo_points[-1 - place]]:
            spare.cluster, _ = self._after(spare.cluster, line)
            spare.commands += 1
            if must_stop():
                return False
        return True

    def _new_cluster(self, profile: Profile, trail: Path | None = None) -> SteppedCluster:
        dropped = () if trail is None else self.cluster.traffic.dropped
        old = self.cluster
        cluster = SteppedCluster(len(old.replicas), old.run.seed, trail, dropped, profile, old.machine)
        cluster.transcript.take()
        return cluster

    def replay(self, trail: Path | None = None) -> SteppedCluster:
        """Run the history since the last `profile` on a new cluster, which records to `trail` if that is given."""
        cluster = self._new_cluster(self.cluster.profile, trail)
        captions = Captions(self.script, cluster.run.observer)
        start = max((at for at, line in enumerate(self.history) if _profile_in(line)), default=0)
        for line in self.history[:start]:
            captions.skip(line)
        for line in self.history[start:]:
            captions.before(line)
            if _profile_in(line) is None:
                _change(cluster, line)
        captions.before("")
        return cluster

    def draw(self, trail: Path, page: Path) -> str:
        """Draw a complete trail, and return a line that says so. Raises `ConfigError`."""
        trails.show(trail, page, f"play, seed {self.cluster.run.seed}")
        return f"Wrote {page}; open it in a browser."

    def _undo(self) -> str:
        if not self.history:
            raise CommandError("There is nothing to undo.")
        self._prepare_spare(0, lambda: False)
        self.cluster, point = self._spares.pop(0).cluster, self._undo_points.pop()
        line, *waits = self.history[point:]
        del self.history[point:]
        return f"Took back `{line}`{' and the time after it' * bool(waits)}; the time is {self.cluster.now:.3f} again."

    def start_over(self, profile: Profile) -> None:
        """Take back all commands, and begin with this profile."""
        self.cluster, self._first_profile = self._new_cluster(profile), profile
        self.history.clear()
        self._undo_points.clear()
        self._spares.clear()

    def _write(self, name: str, file: str) -> str:
        path = Path.home() / file[2:] if file.startswith("~/") else Path(file)
        try:
            return self._save(path) if name == "save" else self._page(path)
        except ConfigError as error:
            raise CommandError(str(error)) from None
        except OSError as error:
            raise CommandError(f"Cannot write {path}: {reason_of(error)}.") from None

    def _save(self, path: Path) -> str:
        if exists(path) and not (is_file(path) and path.read_bytes().startswith(SAVED.encode())):
            raise CommandError(f"{path} exists, and is not a saved session; choose another name.")
        again = f"{command()} play {quoted(path)} {self._options}"
        if self.cluster.machine is not None:
            again = f"{VARIABLE}={self.cluster.machine.name} {again}"
        if self._first_profile is not EXTENDED:
            again += f" --profile {self._first_profile.name}"
        path.write_text("\n".join((SAVED + again, *self.history, "")), encoding="utf-8", errors="replace")
        return f"Saved {counted(len(self.history), 'command')}. Run with: {again}"

    def _page(self, path: Path) -> str:
        if path.suffix != ".html":
            raise CommandError("The name of the page must end with .html.")
        check_file(path, "the page")
        if isinstance(self.cluster, RealCluster):
            self.pages.append(path)
            return f"{path} will be written when the session ends."
        with TemporaryDirectory(prefix="simulator-play-") as trail:
            append_verdict(self.replay(Path(trail)).finish(), (), Path(trail))
            return self.draw(Path(trail), path)


def _profile_in(line: str) -> Profile | None:
    """Return the profile that a line selects, or None if it has another command. Raises `CommandError`."""
    name, words, _ = parse(line)
    if name != "profile":
        return None
    if words[0] not in PROFILES:
        raise CommandError(usage(name))
    return PROFILES[words[0]]


def _change_real(cluster: RealCluster, line: str) -> _Result:
    """Execute a command, and count the messages, which are all that shows how an unknown program has reacted."""
    cluster.await_start()
    before = cluster.run.router.traffic.by_type.copy()
    result = _change(cluster, line)
    if sent := (cluster.run.router.traffic.by_type - before).most_common():
        result.lines.append(f"Messages: {', '.join(f'{count} {kind}' for kind, count in sent)}")
    return result


def _change(cluster: Cluster, line: str) -> _Result:
    name, words, waits = parse(line)
    commands, is_over = Commands(cluster, waits=waits), cluster.run.over
    if not is_over:
        getattr(commands, name)(*words)
    return _Result([*cluster.transcript.take(), *commands.notes], is_over or commands.has_missed)
