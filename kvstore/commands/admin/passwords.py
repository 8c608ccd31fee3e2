"""The internal calls by which a node reports its password file, or resets the user `default`.

Clients cannot send them, because they have no table row.
"""

from typing import Final

from kvstore.commands.admin.acl_users import DIGEST_CALL, digest_reply, file_password_in
from kvstore.execution.context import ExecutionContext
from kvstore.keyspace.records import FILE_PASSWORD, USER
from messages.kvstore.call import Call
from protocol.resp.constants import DEFAULT_USER
from util.secret_values import PASSWORD_MARK

_REPORT: Final = "report of password file"
_RESET: Final = "reset of default user"
USER_CALLS: Final = frozenset({DIGEST_CALL.arguments[0], _REPORT, _RESET})


def report_call(node: str, digest: str) -> Call:
    """Return the call that reports the hash of a node's password file, which is empty without a file."""
    return Call(db=0, protocol=2, arguments=(_REPORT, node, PASSWORD_MARK + digest))


def reset_call(digest: str) -> Call:
    """Return the call that gives `default` the `rules_after_reset`."""
    return Call(db=0, protocol=2, arguments=(_RESET, digest))


def rules_after_reset(digest: str) -> str:
    """Return the record of a user who is enabled, may do everything, and has only the password with this hash."""
    return f"on #{digest} ~* &* +@all"


def execute_user_call(context: ExecutionContext, arguments: tuple[str, ...], voters: frozenset[str] | None) -> str:
    """Execute one of the `USER_CALLS`, and reply with the digest of the resulting users."""
    before = after = file_password_in(context)
    if arguments[0] == _REPORT:
        reported = arguments[2].removeprefix(PASSWORD_MARK)
        after = before.after_report(arguments[1], reported, voters, context.replicas + 1)
        if after != before:
            context.overlay.change([(FILE_PASSWORD, str(after))])
    elif arguments[0] == _RESET:
        context.overlay.change([(USER + DEFAULT_USER, rules_after_reset(arguments[1]))])
    return digest_reply(context.users(), after.agreed)
