"""ACL users: the `ACL` commands that manage them, and their record format.

The record `a/ann` holds the rules of the user `ann` as `ACL LIST` shows them: `on #2bb8... ~a* resetchannels -@all
+@read`. The user `default` has no record until it is modified. It has the password of the nodes' files
(`kvstore.keyspace.file_password`) until a rule adds or removes one; that rule copies the files' password to the record.

In a record, a `default` without a password has a hash that matches no password, and two bytes are escaped in key
patterns (see `_AS_CLASS`).
"""

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import lru_cache
from hashlib import sha256
from typing import Final

from kvstore.commands.sessions.lifecycle import deletions_for
from kvstore.execution.context import ExecutionContext
from kvstore.execution.errors import CommandError
from kvstore.execution.glob import tokens
from kvstore.execution.spec import Command
from kvstore.keyspace.file_password import FilePassword
from kvstore.keyspace.records import FILE_PASSWORD, USER
from messages.kvstore.call import Call
from messages.snapshot import Change
from protocol.resp import replies
from protocol.resp.constants import DEFAULT_USER
from util.secret_values import PASSWORD_MARK

USERS_MAX: Final = 1000
RULES_CHARACTERS_MAX: Final = 64 * 1024

LOCKED: Final = "0" * 64
"""The password hash of `default` once its last password was removed: no password matches it."""
NODE_PASSWORD: Final = "0" * 63 + "1"
"""The password hash of `default` after `resetpass`: only the password of the nodes' files is valid."""

DIGEST_CALL: Final = Call(db=0, protocol=2, arguments=("digest of users",))
"""An internal read by which a node compares its users with the leader's. Clients cannot call it: it has no
table row.
"""

_HASH: Final = re.compile("[0-9a-f]{64}")
_DEFAULT_RULES: Final = "on ~* &* +@all"
"""The rules of the user `default` until it is modified."""

_PATTERN: Final = re.compile(r"(?:%(?P<access>[RW]+))?~(?P<glob>\S+)", re.ASCII | re.IGNORECASE)
_AS_CLASS: Final = {"\x85": "[^\0-\x84\x86-\xff]", "\xa0": "[^\0-\x9f\xa1-\xff]"}
"""UTF-8 bytes that are whitespace in Latin-1, each with its stored form: a glob class that matches only that byte."""
_AS_BYTE: Final = {stored: byte for byte, stored in _AS_CLASS.items()}
_AFTER_ALL: Final = (
    "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. "
    "Try 'resetkeys' to start with an empty list of patterns"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class User:
    """An ACL user. `passwords` are SHA-256 hashes, as in Redis, and `rules` are the command rules, in order."""

    is_on: bool = False
    is_nopass: bool = False
    """True if any password is accepted (the `nopass` rule)."""
    passwords: tuple[str, ...] = ()
    keys: tuple[str, ...] = ()
    channels: tuple[str, ...] = ()
    rules: tuple[str, ...] = ("-@all",)

    def __str__(self) -> str:
        """Return the user's record content: the ACL rules that recreate the user."""
        return self._words(map(_stored_pattern, self.keys))

    def described(self) -> str:
        """Format the user's rules as `ACL LIST` shows them."""
        return replace(self, passwords=self.real_passwords)._words(self.described_keys)

    @property
    def real_passwords(self) -> tuple[str, ...]:
        """The password hashes, without the placeholders `LOCKED` and `NODE_PASSWORD`."""
        return tuple(each for each in self.passwords if each not in {LOCKED, NODE_PASSWORD})

    @property
    def follows_files(self) -> bool:
        """True if `default`, with these rules, has the password of the nodes' files."""
        return not self.is_nopass and self.passwords in {(), (NODE_PASSWORD,)}

    @property
    def described_keys(self) -> tuple[str, ...]:
        """The key patterns as Redis shows them."""
        return tuple(each.removeprefix("%RW") for each in self.keys)

    def _words(self, keys: Iterable[str]) -> str:
        flags = ("on" if self.is_on else "off", *(("nopass",) if self.is_nopass else ()))
        passwords = (f"#{each}" for each in self.passwords)
        channels = ("&*",) if self.channels == ("&*",) else ("resetchannels", *self.channels)
        return " ".join((*flags, *passwords, *keys, *channels, *self.rules))


def user_from(content: str) -> User:
    """Parse the content of a user's record."""
    user = User()
    for rule in content.split(" "):
        user = _apply_rule(user, rule)
    return user


def _stored_pattern(pattern: str) -> str:
    return "".join(_AS_CLASS.get(token.removeprefix("\\"), token) for token in tokens(pattern))


def _check_storable(rule: str) -> None:
    """Refuse a key pattern that has the text of a class in `_AS_BYTE` after a backslash or inside another class.

    The record would be ambiguous, since that text also stands for an escaped byte.
    """
    if rule.startswith(("~", "%")) and any(rule.count(each) != tokens(rule).count(each) for each in _AS_BYTE):
        raise CommandError(
            r"ERR a key pattern cannot be stored with [^\x00-\x84\x86-\xff] or [^\x00-\x9f\xa1-\xff] inside a class "
            "or after a backslash; swap the two ranges"
        )


def file_password_in(context: ExecutionContext) -> FilePassword:
    """Return the state of the nodes' password files, with the changes of the current batch."""
    overlay = context.overlay
    return FilePassword.parse(overlay.changed.get(FILE_PASSWORD, overlay.keyspace.settings.get(FILE_PASSWORD)))


def digest_reply(records: Mapping[str, str], file_hash: str = "") -> str:
    """Return the reply to `DIGEST_CALL`: a hash that is equal on two nodes only if their users are.

    It is marked if it depends on the files' password, because a guess could be checked against it.
    """
    if file_hash:
        return _digest_reply(frozenset({**records, FILE_PASSWORD: file_hash}.items()), PASSWORD_MARK)
    return _digest_reply(frozenset(records.items()), "")


@lru_cache(maxsize=4)
def _digest_reply(records: frozenset[tuple[str, str]], mark: str) -> str:
    return replies.simple(mark + sha256(ascii(sorted(records)).encode()).hexdigest())


def password_hash(password: str) -> str:
    """Return the SHA-256 hex digest under which a password, given as a Latin-1 string, is stored."""
    return sha256(password.encode("latin-1")).hexdigest()


def _apply_rule(user: User, rule: str) -> User:
    """Return the user with one more ACL rule applied; raise `CommandError` with the reason if the rule is invalid."""
    fixed = _KEYWORD_RULES.get(rule.lower())
    if fixed is not None:
        return fixed(user)
    match rule[:1]:
        case ">" | "#" | "<" | "!":
            return _with_password(user, rule)
        case "~" | "%":
            return _with_keys(user, rule)
        case "&" if " " not in rule:
            return replace(user, channels=(*(each for each in user.channels if each != rule), rule))
        case "+" | "-":
            rule = rule.lower()
            same = rule[1:]
            kept = tuple(each for each in user.rules if each[1:] != same and not each[1:].startswith(f"{same}|"))
            return replace(user, rules=(*kept, rule))
        case "(":
            raise CommandError("Selectors are not supported; create a separate user for each set of permissions")
        case _:
            raise CommandError("Syntax error")


_KEYWORD_RULES: Final[Mapping[str, Callable[[User], User]]] = {
    "on": lambda user: replace(user, is_on=True),
    "off": lambda user: replace(user, is_on=False),
    "nopass": lambda user: replace(user, is_nopass=True, passwords=()),
    "resetpass": lambda user: replace(user, is_nopass=False, passwords=()),
    "allkeys": lambda user: replace(user, keys=("~*",)),
    "~*": lambda user: replace(user, keys=("~*",)),
    "resetkeys": lambda user: replace(user, keys=()),
    "allchannels": lambda user: replace(user, channels=("&*",)),
    "&*": lambda user: replace(user, channels=("&*",)),
    "resetchannels": lambda user: replace(user, channels=()),
    "allcommands": lambda user: replace(user, rules=("+@all",)),
    "+@all": lambda user: replace(user, rules=("+@all",)),
    "nocommands": lambda user: replace(user, rules=("-@all",)),
    "-@all": lambda user: replace(user, rules=("-@all",)),
    "reset": lambda _: User(),
    "clearselectors": lambda user: user,
    "sanitize-payload": lambda user: user,
    "skip-sanitize-payload": lambda user: user,
}
"""The ACL rules that are fixed keywords, each with its effect on a user."""


def _with_password(user: User, rule: str) -> User:
    digest = rule[1:] if rule[0] in "#!" else password_hash(rule[1:])
    if not _HASH.fullmatch(digest):
        raise CommandError(
            "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
        )
    others = tuple(each for each in user.passwords if each != digest)
    if rule[0] in ">#":
        return replace(user, is_nopass=False, passwords=(*others, digest))
    if others == user.passwords:
        raise CommandError("The password you are trying to remove from the user does not exist")
    return replace(user, passwords=others)


def _with_keys(user: User, rule: str) -> User:
    stored = _stored_pattern(rule)
    rule = "".join(_AS_BYTE.get(token, token) for token in tokens(stored))
    found = _PATTERN.fullmatch(rule)
    if found is None or re.search(r"\s", stored):
        raise CommandError("Syntax error")
    if user.keys == ("~*",):
        raise CommandError(_AFTER_ALL)
    glob, access = found["glob"], (found["access"] or "").upper()
    same = next((each for each in user.keys if each.partition("~")[2] == glob), None)
    if same is not None:
        access = (access or "RW") + (same.partition("~")[0] or "RW")
    rule = f"%{''.join(letter for letter in 'RW' if letter in access)}~{glob}" if access else rule
    keys = (*user.keys, rule) if same is None else tuple(rule if each == same else each for each in user.keys)
    return replace(user, keys=keys)


def _without_password(rules: Iterable[str], before: User) -> tuple[str, ...]:
    """Return the placeholder hash to store for a `default` that `rules` leave with neither a password nor `nopass`."""
    stored = before.passwords
    for rule in rules:
        if rule.lower() in {"resetpass", "reset"}:
            stored = (NODE_PASSWORD,)
        elif rule.startswith(("<", "!")):
            stored = (LOCKED,)
    return stored


# --- commands --------------------------------------------------------------------------------------------------------


def _all_users(context: ExecutionContext) -> dict[str, str]:
    """Return the rules of all users, including `default`, sorted by user name."""
    return dict(sorted({DEFAULT_USER: _DEFAULT_RULES, **context.users()}.items()))


def setuser(context: ExecutionContext, arguments: tuple[str, ...]) -> tuple[str, list[Change]]:
    """ACL SETUSER name [rule ...]: apply all rules, or none if one is invalid."""
    name, rules = arguments[2], arguments[3:]
    if not name or re.search(r"[\s\0/]", name, re.ASCII):
        raise CommandError("ERR Usernames can't contain spaces or null characters")
    known = _all_users(context)
    if name not in known and len(known) >= USERS_MAX:
        raise CommandError(f"ERR too many users (maximum {USERS_MAX})")
    before = user_from(known[name]) if name in known else User()
    user = replace(before, passwords=before.real_passwords)
    edits_passwords = any(rule.startswith((">", "<", "#", "!")) for rule in rules)
    if (
        name == DEFAULT_USER
        and before.follows_files
        and edits_passwords
        and (agreed := file_password_in(context).agreed)
    ):
        user = replace(user, passwords=(agreed,))
    for rule in rules:
        _check_storable(rule)
        try:
            if rule[:1] in {"+", "-"} and not _is_command_rule(context, rule.lower()):
                raise CommandError("Unknown command or category name in ACL")  # noqa: TRY301 - wrapped below
            user = _apply_rule(user, rule)
        except CommandError as error:
            raise CommandError(f"ERR Error in ACL SETUSER modifier '{rule}': {error}") from None
    if name == DEFAULT_USER and not user.passwords and not user.is_nopass:
        user = replace(user, passwords=_without_password(rules, before))
    content = str(user)
    if len(content) > RULES_CHARACTERS_MAX:
        raise CommandError(f"ERR the user's rules are too long (maximum {RULES_CHARACTERS_MAX} characters)")
    return replies.OK, [(USER + name, content)]


def _is_command_rule(context: ExecutionContext, rule: str) -> bool:
    """Return True if a rule names a command or category, or allows a command with one first argument (`+select|0`)."""
    command, _, first = rule[1:].partition("|")
    if rule[0] == "+" and re.fullmatch(r"[^\s\0|]+", first, re.ASCII) and not command.startswith("@"):
        has_subcommands = context.is_rule(f"{command}|help")
        if not has_subcommands:
            return context.is_rule(command)
    return context.is_rule(rule[1:])


def deluser(context: ExecutionContext, arguments: tuple[str, ...]) -> tuple[str, list[Change]]:
    """ACL DELUSER name [name ...]. It also deletes the users' client sessions."""
    if DEFAULT_USER in arguments[2:]:
        raise CommandError("ERR The 'default' user cannot be removed")
    known = context.users()
    removed = [name for name in dict.fromkeys(arguments[2:]) if name in known]
    return replies.integer(len(removed)), [(USER + name, None) for name in removed] + deletions_for(context, removed)


def getuser(context: ExecutionContext, arguments: tuple[str, ...]) -> tuple[str, tuple[Change, ...]]:
    """ACL GETUSER name."""
    content = _all_users(context).get(arguments[2])
    if content is None:
        return replies.null(context.protocol), ()
    user = user_from(content)
    flags = ("on" if user.is_on else "off", *(("nopass",) if user.is_nopass else ()))
    fields = {
        "flags": replies.unordered([replies.bulk(flag) for flag in flags], context.protocol),
        "passwords": _bulk_array(user.real_passwords),
        "commands": replies.bulk(" ".join(user.rules)),
        "keys": replies.bulk(" ".join(user.described_keys)),
        "channels": replies.bulk(" ".join(user.channels)),
        "selectors": replies.array([]),
    }
    return replies.mapping([(replies.bulk(key), value) for key, value in fields.items()], context.protocol), ()


def list_users(context: ExecutionContext, arguments: tuple[str, ...]) -> tuple[str, tuple[Change, ...]]:  # noqa: ARG001 - handler signature
    """ACL LIST: the rules of every user."""
    return _bulk_array(
        f"user {name} {user_from(content).described()}" for name, content in _all_users(context).items()
    ), ()


def user_names(context: ExecutionContext, arguments: tuple[str, ...]) -> tuple[str, tuple[Change, ...]]:  # noqa: ARG001 - handler signature
    """ACL USERS: the names of all users."""
    return _bulk_array(_all_users(context)), ()


def _bulk_array(texts: Iterable[str]) -> str:
    return replies.array([replies.bulk(text) for text in texts])


_LOCAL: Final = "noscript loading stale"
_ADMIN: Final = "admin noscript loading stale"
_ACL: Final = (
    Command("acl|cat", -2, _LOCAL, "6.0.0", "List ACL categories, or the commands in one", usage="[<category>]"),
    Command("acl|deluser", -3, _ADMIN, "6.0.0", "Delete users", deluser, may_write=True, usage="<user> ..."),
    Command("acl|dryrun", -4, _ADMIN, "7.0.0", "Check if a user may run a command", usage="<user> <command> ..."),
    Command("acl|genpass", -2, _LOCAL, "6.0.0", "Generate a random password", usage="[<bits>]"),
    Command("acl|getuser", 3, _ADMIN, "6.0.0", "Get a user's permissions", getuser, usage="<user>"),
    Command("acl|list", 2, _ADMIN, "6.0.0", "List all users with their rules", list_users),
    Command("acl|log", -2, _ADMIN, "6.0.0", "List this node's denied logins and commands", usage="[<count> | RESET]"),
    Command(
        "acl|setuser",
        -3,
        _ADMIN,
        "6.0.0",
        "Create or modify a user",
        setuser,
        may_write=True,
        usage="<user> <rule> ...",
    ),
    Command("acl|users", 2, _ADMIN, "6.0.0", "List all user names", user_names),
    Command("acl|whoami", 2, _LOCAL, "6.0.0", "Get the user of this connection"),
)
ACL: Final = (Command("acl", -2, "", "6.0.0", "Manage users and permissions", subcommands=_ACL),)
