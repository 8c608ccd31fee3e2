"""Handlers of CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO. The error texts are those of Redis 7.2."""

from dataclasses import dataclass, field
from itertools import combinations, product
from typing import Final

from kvstore.connections.connection import Connection
from kvstore.connections.tracking.table import Mode, Tracking
from kvstore.execution.errors import SYNTAX, CommandError, parse_integer
from protocol.resp import replies
from protocol.resp.errors import NO_REDIRECT_TARGET
from protocol.resp.replies import OK
from protocol.resp.text import ascii_lower

PREFIXES_MAX: Final = 256
PREFIX_BYTES_MAX: Final = 1024
"""Maximum number of prefixes of one client, and maximum length of a prefix."""

_MODES: Final[tuple[Mode, ...]] = ("bcast", "optin", "optout")
_SWITCH: Final = (
    "ERR You can't switch {} before disabling tracking for this client, and then re-enabling it with a different mode."
)


@dataclass(slots=True)
class _Options:
    flags: set[str] = field(default_factory=set)
    redirect: int = 0
    prefixes: list[str] = field(default_factory=list)


def client_tracking(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CLIENT TRACKING ON|OFF [REDIRECT id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]."""
    options = _parse(connection, arguments[3:])
    match ascii_lower(arguments[2]):
        case "on":
            _start(connection, options)
        case "off":
            connection.stop_tracking()
        case _:
            raise CommandError(SYNTAX)
    return OK


def _parse(connection: Connection, words: tuple[str, ...]) -> _Options:
    options, rest = _Options(), iter(words)
    for word in map(ascii_lower, rest):
        if word in {*_MODES, "noloop"}:
            options.flags.add(word)
        elif word not in {"redirect", "prefix"} or (value := next(rest, None)) is None:
            raise CommandError(SYNTAX)
        elif word == "prefix":
            options.prefixes.append(value)
        elif options.redirect:
            raise CommandError("ERR A client can only redirect to a single other client")
        else:
            options.redirect = parse_integer(value)
            if not (connection.is_attached or connection.clients.may_redirect_to(options.redirect)):
                raise CommandError(NO_REDIRECT_TARGET)
    return options


def _start(connection: Connection, options: _Options) -> None:
    flags = options.flags
    _check_mode(connection.tracking, flags, has_prefixes=bool(options.prefixes))
    tracking = connection.tracking or Tracking(began_after=connection.clients.tracking.committed)
    _check_prefixes(tracking.prefixes, options.prefixes)
    tracking.mode = next((mode for mode in _MODES if mode in flags), "")
    tracking.is_noloop, tracking.redirect, tracking.is_redirect_broken = "noloop" in flags, options.redirect, False
    tracking.login = tracking.login or connection.login
    connection.tracking = tracking
    connection.clients.tracking.start(connection.id, tracking, options.prefixes or [""] * ("bcast" in flags))


def _check_mode(old: Tracking | None, flags: set[str], *, has_prefixes: bool) -> None:
    if has_prefixes and "bcast" not in flags:
        raise CommandError("ERR PREFIX option requires BCAST mode to be enabled")
    if old is not None and (old.mode == "bcast") != ("bcast" in flags):
        raise CommandError(_SWITCH.format("BCAST mode on/off"))
    if "bcast" in flags and flags & {"optin", "optout"}:
        raise CommandError("ERR OPTIN and OPTOUT are not compatible with BCAST")
    if flags >= {"optin", "optout"}:
        raise CommandError("ERR You can't specify both OPTIN mode and OPTOUT mode")
    if old is not None and flags | {old.mode} >= {"optin", "optout"}:
        raise CommandError(_SWITCH.format("OPTIN/OPTOUT mode"))


def _check_prefixes(old: list[str], new: list[str]) -> None:
    if len(old) + len(new) > PREFIXES_MAX or any(len(prefix) > PREFIX_BYTES_MAX for prefix in new):
        raise CommandError(f"ERR a client can track at most {PREFIXES_MAX} prefixes of {PREFIX_BYTES_MAX} bytes each")
    for kind, pairs in (("an existing", product(new, sorted(old))), ("another provided", combinations(new, 2))):
        for first, second in pairs:
            if first.startswith(second) or second.startswith(first):
                raise CommandError(
                    f"ERR Prefix '{first}' overlaps with {kind} prefix '{second}'. "
                    "Prefixes for a single client must not overlap."
                )


def client_caching(connection: Connection, arguments: tuple[str, ...]) -> str:
    """Handle CLIENT CACHING YES|NO: make the next command an exception to the mode OPTIN or OPTOUT."""
    tracking, choice = connection.tracking, ascii_lower(arguments[2])
    if tracking is None:
        raise CommandError(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode "
            "enabled"
        )
    if (mode := {"yes": "optin", "no": "optout"}.get(choice)) is None:
        raise CommandError(SYNTAX)
    if tracking.mode != mode:
        raise CommandError(
            f"ERR CLIENT CACHING {choice.upper()} is only valid when tracking is enabled in {mode.upper()} mode."
        )
    tracking.has_caching = True
    return OK


def client_getredir(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle CLIENT GETREDIR: reply with the ID from REDIRECT, 0 without one, and -1 if tracking is off."""
    return replies.integer(connection.redirect)


def client_trackinginfo(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle CLIENT TRACKINGINFO."""
    tracking, protocol = connection.tracking or Tracking(), connection.protocol
    flags = (
        "off" if connection.tracking is None else "on",
        tracking.mode,
        tracking.has_caching and {"optin": "caching-yes", "optout": "caching-no"}.get(tracking.mode),
        tracking.is_noloop and "noloop",
        tracking.is_redirect_broken and "broken_redirect",
    )
    fields = {
        "flags": replies.unordered([replies.bulk(flag) for flag in flags if flag], protocol),
        "redirect": replies.integer(connection.redirect),
        "prefixes": replies.array([replies.bulk(prefix) for prefix in sorted(tracking.prefixes)]),
    }
    return replies.mapping([(replies.bulk(name), value) for name, value in fields.items()], protocol)


def session_invalidations(connection: Connection, arguments: tuple[str, ...]) -> str:  # noqa: ARG001 - handler signature
    """Handle SESSION INVALIDATIONS, which an attached client sends as its ping while it caches."""
    return OK
