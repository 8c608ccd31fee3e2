"""Main function of `typed-raft play`: its options, and the start and the end of a session."""

import argparse
import os
import shlex
import sys
import threading
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from actors.machines.errors import MachineError
from actors.machines.machine import VARIABLE, machine_from
from simulator.explain.checks import explain
from simulator.explain.conclusion import append_verdict
from simulator.manual.profiles import EXTENDED, PAPER, PROFILES
from simulator.play.any_request import usage_lines
from simulator.play.background import in_background
from simulator.play.browser.server import open_in_browser, serving
from simulator.play.browser.session import SharedSession
from simulator.play.commands import pending_text
from simulator.play.language import help_lines
from simulator.play.lesson import LESSONS
from simulator.play.prompt import Prompt, show
from simulator.play.real import RealCluster
from simulator.play.session import NEEDS_VIRTUAL, Session
from simulator.real.programs import ProgramError, command_of
from simulator.report.output_paths import new_trail_directory
from simulator.scenarios.loading import ConfigError
from simulator.virtual.stepped.cluster import SteppedCluster
from trail.levels import LOG_VARIABLE
from trail.network.display import unicode
from util.arguments import ArgumentParser, suggestion
from util.exit_codes import INTERRUPTED, REFUSED, exit_code_of
from util.installation import warn_of_other_checkout
from util.program_name import command, quoted
from util.systems import NEEDS_POSIX, is_posix
from util.text_files import ENCODING, STANDARD_STREAM, text_of
from util.wording import reason_of

_NODES: Final = 5
_EXIT_CODES: Final = """\
Exit code: 0 if all checks held, 1 if one failed, 2 if an option was wrong or a command of a FILE was refused; the later
commands still run."""
_SEED: Final = 1


def main(arguments: list[str]) -> int:
    """Run a session. Return 1 if a check failed, else 2 if an option or a command of a script was refused."""
    parser = ArgumentParser(
        prog=f"{command()} play",
        description="Start a Raft cluster, send it requests, inject faults, and see what happens.",
        epilog="\n".join(("commands:", *help_lines(), "", _EXIT_CODES)),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("script", nargs="?", metavar="LESSON|FILE", help=f"a lesson ({', '.join(LESSONS)}), or a file of commands")
    add("--browser", action="store_true", help="also show the cluster in a web browser, live and with controls")
    add("--nodes", type=int, choices=range(3, 10), default=_NODES, metavar="N", help="3 to 9 nodes (default: 5)")
    add("--seed", type=int, default=_SEED, help="the seed of timeouts and delays in virtual time (default: 1)")
    add(
        "--profile",
        choices=PROFILES,
        help="paper: the rules of Figure 2 of the Raft paper, as in the lessons; extended (the default): with "
        "additions such as pre-vote and check-quorum",
    )
    add(
        "--replica",
        metavar="PROGRAM",
        help="run each node as a real process of this program (default: the built-in replica, in virtual time)",
    )
    add("--trails", type=Path, default=Path("runs"), metavar="DIR", help="where to leave the trail (default: runs)")
    options = parser.parse_args(arguments)
    if not 0 <= options.seed < 2**63:
        parser.error("--seed must be from 0 to 2**63 - 1")
    if options.script in LESSONS and os.environ.get(VARIABLE):
        parser.error(f"a lesson uses the key-value map, so unset {VARIABLE}")
    if options.script in LESSONS and not _is_default(options):
        parser.error("a lesson describes the default cluster, so it takes no --nodes, --seed or --replica")
    if options.script in LESSONS and options.profile == EXTENDED.name:
        parser.error("a lesson begins with the profile paper")
    return exit_code_of(lambda: _play(options), ConfigError, MachineError, ProgramError)


def _is_default(options: argparse.Namespace) -> bool:
    return (options.nodes, options.seed, options.replica) == (_NODES, _SEED, None) and not os.environ.get(VARIABLE)


def _play(options: argparse.Namespace) -> int:
    options.machine = machine_from(os.environ)
    script = None if options.browser else options.script  # the page runs its lesson itself
    is_terminal = sys.stdin is not None and sys.stdin.isatty() and script in {None, *LESSONS}
    is_terminal &= script is None or sys.stdout.isatty()
    lines = () if is_terminal and script is None else _script(script)
    lessons = _lessons(options) if options.browser else {}
    if options.replica is not None:
        if not is_posix():
            raise ProgramError(f"--replica {NEEDS_POSIX}.")
        command_of(options.replica)
    else:
        warn_of_other_checkout()
    trail, code = new_trail_directory(options.trails, f"play-{options.seed}"), 0
    with ExitStack() as stack:
        session = _start(options, lessons, trail, stack)
        if script is not None and isinstance(lines, list):
            session.script = lines
        try:
            code = _read_commands(session, lines, is_terminal=is_terminal)
        except KeyboardInterrupt:
            code = INTERRUPTED
        finally:  # the trail is completed even if the terminal or the pipe is gone
            pending = [pending_text(session.cluster, each) for each in session.cluster.pending]
            try:
                checks = (session.replay(trail) if options.replica is None else session.cluster).finish()
            except OSError as error:
                raise ConfigError(f"{trail}: cannot write the trail: {reason_of(error)}.") from None
    explanations = explain(trail, checks)
    append_verdict(checks, explanations, trail)
    show(*session.cluster.transcript.take(), "", *pending)
    if isinstance(session.cluster, RealCluster) and not session.cluster.has_started:
        show("Not tested: no replica has sent its hello.")
    show(*(f"{each.label('held')}  {each.name}: {each.detail}" for each in checks))
    show(*(f"  {line}" for each in explanations for line in (*each.events, each.guess) if line))
    show(f"To see the trail: {command()} audit timeline {quoted(trail)}")
    show(*(session.draw(trail, page) for page in session.pages))
    return code if all(each.held for each in checks) else 1


def _read_commands(session: Session, lines: Iterable[str], *, is_terminal: bool) -> int:
    if is_terminal:
        if not lines and session.cluster.machine is None:
            show("Try `put fruit quince`, `kill leader`, `get fruit` and `status`. `help` lists all commands.")
        Prompt(session).run_terminal(lines)
        return 0
    is_valid = Prompt(session).run_script(lines)
    if isinstance(session, SharedSession) and not session.has_quit:
        with suppress(KeyboardInterrupt), in_background(session.idle):
            show("The input has ended, and the view stays open. Ctrl-C ends the session.")
            threading.Event().wait()
    return 0 if is_valid else REFUSED


def _lessons(options: argparse.Namespace) -> dict[str, list[str]]:
    """Read the lessons that the page offers: those that fit the cluster, and the file that was given."""
    names = (*(LESSONS if _is_default(options) else ()), *({options.script} - {None, STANDARD_STREAM}))
    return {unicode(name): list(_script(name)) for name in names}


def _start(options: argparse.Namespace, lessons: dict[str, list[str]], trail: Path, stack: ExitStack) -> Session:
    nodes, seed, program = options.nodes, options.seed, options.replica
    profile = PAPER if options.script in LESSONS else PROFILES.get(options.profile, EXTENDED)
    cluster: RealCluster | SteppedCluster
    if program is not None:
        show(f"{nodes} processes of {program}, in real time. Enter shows what has happened meanwhile.", NEEDS_VIRTUAL)
        cluster = RealCluster(nodes, seed, trail, program, stack, profile, options.machine)
        again = f"--nodes {nodes} --replica {shlex.quote(program)}"
    else:
        os.environ.pop(LOG_VARIABLE, None)  # the replays for `undo` and the trail would print each record again
        cluster = SteppedCluster(nodes, seed, profile=profile, machine=options.machine)
        again = f"--nodes {nodes} --seed {seed}"
        show(f"{nodes} nodes in virtual time, which stands still at the prompt. Times are in seconds.")
        show(f"Rules: {profile.rules}.", *cluster.transcript.take())
    if options.machine is not None:
        show(*usage_lines(options.machine))
    if not options.browser:
        return Session(cluster, again)
    session = SharedSession(cluster, again, lessons)
    session.start_lesson(unicode(options.script or ""))
    stack.callback(session.close)
    address = stack.enter_context(serving(session.reply))
    show(f"The view is at {address}")
    open_in_browser(address)
    return session


def _script(name: str | None) -> Iterable[str]:
    if name is None or name == STANDARD_STREAM:
        return (line.decode(ENCODING, "surrogateescape") for line in (sys.stdin.buffer if sys.stdin else ()))
    try:
        return text_of(LESSONS.get(name, Path(name)).read_bytes()).splitlines()
    except OSError as error:
        lessons = f"The lessons are {', '.join(LESSONS)}.{suggestion(name, LESSONS)}"
        raise ConfigError(f"Cannot read {name}: {reason_of(error)}. {lessons}") from None
    except UnicodeDecodeError:
        raise ConfigError(f"{name} is not a text file in UTF-8.") from None
