"""The commands of `play`: their syntax, help and completion."""

import shlex
import textwrap
import unicodedata
from collections.abc import Iterable
from typing import Final, NamedTuple

from simulator.manual.profiles import PROFILES
from util.arguments import suggestion
from util.tables import aligned

_LINE_MAX: Final = 1000
_ANY: Final = _LINE_MAX


class CommandError(Exception):
    """A command was refused, and has changed nothing."""


class Syntax(NamedTuple):
    """A command's arguments, their minimum and maximum number, and its help."""

    arguments: str
    least: int
    most: int
    summary: str
    details: str = ""


_REQUEST: Final = (
    "Without NODE, the request goes to the leader, and follows redirects. After 5 s without a reply it stays pending: "
    "a later reply is shown, but the request is not sent again. The client reaches every node, also in a partition."
)
_UNTIL: Final = "`until became leader` stops at the first event that contains these words, or after 10 s."
COMMANDS: Final = {
    "put": Syntax("KEY VALUE [NODE] [&]", 2, 3, "write a value, at the leader or at NODE", _REQUEST),
    "get": Syntax("KEY [NODE] [&]", 1, 2, "read a value", _REQUEST),
    "cas": Syntax("KEY OLD NEW [NODE] [&]", 3, 4, "write NEW if the value is OLD", f'A new key holds "". {_REQUEST}'),
    "send": Syntax(
        "TYPE [FIELD=TEXT...] [NODE] [&]",
        1,
        _ANY,
        "send any request to your --replica or your state machine",
        "With RAFT_MACHINE, TYPE is the name of a command or a query, as in `send Acquire lock=door owner=ann`. "
        "TEXT is read by the field's type: as a number, the text of bytes, the name of an enum's member, or the JSON "
        "of a list or a dataclass. FIELD:=JSON is sent as it is, so bytes are Base64 there. Without a machine, TEXT is "
        "a string, and `amount:=5` a number; try `send delete key=fruit`. The "
        "effect is then unknown to the final check, which leaves out later reads of the keys that the request "
        f"names, and of all keys if it has no field `key`. {_REQUEST}",
    ),
    "kill": Syntax("NODE...", 1, _ANY, "crash nodes", "Their disks survive, with term, vote and log."),
    "restart": Syntax("NODE... [&]", 1, _ANY, "start nodes again from their disks", "A live node is killed first."),
    "pause": Syntax("NODE...", 1, _ANY, "freeze nodes", "Their messages queue up until `resume`."),
    "resume": Syntax("[NODE...] [&]", 0, _ANY, "let paused nodes continue"),
    "partition": Syntax(
        "NODE...",
        1,
        _ANY,
        "cut these nodes off from the others",
        "They still reach each other, as in `partition leader follower`. This replaces any earlier partition.",
    ),
    "heal": Syntax("[&]", 0, 0, "end the partition"),
    "wait": Syntax(
        "[SECONDS | until WORDS]",
        0,
        _ANY,
        "let time pass",
        f"By default, it waits for up to 5 s until the nodes agree, or for 1 s if they already do. {_UNTIL}",
    ),
    "timeout": Syntax(
        "NODE... [&]",
        1,
        _ANY,
        "make nodes start an election, at the same time",
        "All other timers are delayed until its election timeout has passed. It loses if it reaches no majority, or "
        "if its log is less up to date. Two nodes split the vote if neither gets a majority. With the profile "
        "`extended`, it first asks for pre-votes, and gives up if a leader answers with an append.",
    ),
    "drop": Syntax(
        "FROM TO [NUMBER]",
        2,
        3,
        "lose a message that is in flight between two nodes",
        "It is the oldest one from FROM to TO, or the second oldest with NUMBER 2. Try `put a 1 &`, `step` and "
        "`drop 0 1`.",
    ),
    "step": Syntax(
        "[actors] [COUNT | until WORDS]",
        0,
        _ANY,
        "deliver and show the next message",
        "With `actors`, the messages between a node's actors count too. In a message, t2 is term 2, and 5/t2 is the "
        f"entry at index 5, of term 2. Try `put a 1 &` and then `step 10`. {_UNTIL}",
    ),
    "status": Syntax("", 0, 0, "show roles, terms and pending requests"),
    "logs": Syntax(
        "",
        0,
        0,
        "show the logs side by side",
        "Each new leader appends an empty entry, the no-op. For each follower, it keeps nextIndex, the next entry to "
        "send, and matchIndex, the last entry that the follower has confirmed.",
    ),
    "profile": Syntax(
        " | ".join(PROFILES),
        1,
        1,
        "start a new cluster with these rules",
        " ".join(f"`{each.name}`: {each.rules}." for each in PROFILES.values()),
    ),
    "undo": Syntax("", 0, 0, "take back the last command that changed the cluster"),
    "save": Syntax("FILE", 1, 1, "save the commands so far, to run them again"),
    "page": Syntax("FILE.html", 1, 1, "draw the run as a web page"),
    "help": Syntax("[COMMAND]", 0, 1, "explain a command"),
    "quit": Syntax("", 0, 0, "check the history and exit (also Ctrl-D)"),
}
VIRTUAL_ONLY: Final = ("timeout", "drop", "step", "logs", "profile", "undo")
_WITH_TEXT: Final = ("put", "get", "cas", "send")
NOT_IN_HISTORY: Final = ("", "status", "logs", "help", "save", "page", "quit")
_ALIASES: Final = {"exit": "quit", "?": "help", "set": "put", "start": "restart", "crash": "kill"}


def parse(line: str) -> tuple[str, list[str], bool]:
    """Return a line's command (empty if it has none), its arguments, and False if `&` tells it not to wait."""
    if line.lstrip().startswith("#"):
        return "", [], True
    text = _plain(line).strip()
    waits = not text.endswith("&")
    try:
        words = shlex.split(text.removesuffix("&"))
    except ValueError as error:
        raise CommandError(f"{error}.") from None
    if not words:
        return "", [], True
    name = _known(words.pop(0))
    syntax = COMMANDS[name]
    if not waits and name in _WITH_TEXT and not text[-2].isspace():
        raise CommandError("Quote a text that ends with &, as in 'AT&'. Or put a space before &, to go on at once.")
    if not syntax.least <= len(words) <= syntax.most or not (waits or "&" in syntax.arguments):
        raise CommandError(usage(name))
    return name, words, waits


def name_of(line: str) -> str:
    """Return a line's command; empty if it has none, or if its syntax is wrong."""
    try:
        return parse(line)[0]
    except CommandError:
        return ""


def _plain(line: str) -> str:
    """Return a line with an ordinary space for each Unicode space, such as the no-break spaces of slides."""
    if len(line) > _LINE_MAX:
        raise CommandError(f"A command must be printable text of at most {_LINE_MAX:,} characters.")
    text = "".join(" " if unicodedata.category(each) == "Zs" else each for each in line)
    for each in text.expandtabs():
        if not each.isprintable():
            name = f"U+{ord(each):04X} {unicodedata.name(each, '')}".rstrip()
            raise CommandError(f"A command must be printable text, but this one contains {name}; type it again.")
    return text


def _known(word: str) -> str:
    name = _ALIASES.get(word.lower(), word.lower())
    if name not in COMMANDS:
        raise CommandError(f"Unknown command {word!r}; `help` lists them.{suggestion(name, COMMANDS)}")
    return name


def usage(name: str) -> str:
    """Return the usage line of a command."""
    return f"Usage: {name} {COMMANDS[name].arguments}".rstrip()


def help_lines(word: str | None = None) -> list[str]:
    """Return the help of one command, or the list of all."""
    if word is not None:
        *_, summary, details = COMMANDS[name := _known(word)]
        return [usage(name), *textwrap.wrap(f"{summary[0].upper()}{summary[1:]}. {details}", 80)]
    return [
        *aligned([(f"  {name} {each.arguments}", each.summary) for name, each in COMMANDS.items()]),
        "NODE is an ID (0002, or just 2), `leader` or `follower`.",
        "kill, pause and partition take no time: follow them with a request, or `wait`.",
        "A command whose last word is & does not wait for its result, so that you can `step`.",
        "A pre-vote is a trial election: a node raises its term only if it could win.",
    ]


def completions(before: str, start: str, nodes: Iterable[str]) -> list[str]:
    """Return the words that begin with `start`, and may follow the text `before`."""
    match before.lower().split():
        case [] | ["help"]:
            words = list(COMMANDS)
        case ["profile"]:
            words = list(PROFILES)
        case ["step"]:
            words = ["actors", "until"]
        case ["wait"] | ["step", "actors"]:
            words = ["until"]
        case ["put", _, _] | ["get", _] | ["cas", _, _, _] | ["drop"] | ["drop", _]:
            words = [*nodes, "leader", "follower"]
        case ["kill" | "restart" | "pause" | "resume" | "partition" | "timeout", *_]:
            words = [*nodes, "leader", "follower"]
        case _:
            words = []
    return [f"{word} " for word in words if word.startswith(start)]
