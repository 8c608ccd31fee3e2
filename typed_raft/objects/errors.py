"""The exceptions of replicated objects, and the transport of a method's exception to its caller as JSON."""

import sys
import traceback
from contextlib import suppress
from functools import reduce
from pathlib import Path
from typing import Final

import msgspec

from kvstore.objects import ABORTED, NO_METHOD, RAISED

_TEXT_MAX: Final = 10_000
"""Maximum length of an exception's message, of its traceback, and of the JSON of each argument and attribute."""

_OWN_FILES: Final = str(Path(__file__).parent)


class ObjectError(Exception):
    """A call of a replicated object was refused or aborted, and changed nothing."""


class RemoteError(ObjectError):
    """A method raised an exception whose class the caller has not imported, or which is no `Exception`."""


class _Raised(msgspec.Struct, kw_only=True):
    type: str
    module: str
    """Empty for the module of the object's class, which may be `__main__` for the caller but not for the node."""
    message: str
    args: list[object]
    attributes: dict[str, object]
    traceback: str


def encode_error(error: BaseException, home: str) -> bytes:
    """Return the error reply for an exception of a method whose class is defined in the module `home`."""
    kind, described = type(error), traceback.TracebackException.from_exception(error)
    described.stack[:] = [frame for frame in described.stack if not frame.filename.startswith(_OWN_FILES)]
    raised = _Raised(
        type=kind.__qualname__,
        module="" if kind.__module__ == home else kind.__module__,
        message=_printable(str(described))[:_TEXT_MAX],
        args=[_plain(each) for each in error.args],
        attributes={name: _plain(value) for name, value in vars(error).items()},
        traceback=_printable("".join(described.format()))[-_TEXT_MAX:].rstrip(),
    )
    return f"{RAISED} ".encode() + msgspec.json.encode(raised)


def _printable(text: str) -> str:
    return text.encode("utf-8", "backslashreplace").decode()


def _plain(value: object) -> object:
    with suppress(Exception):
        if len(encoded := msgspec.json.encode(value)) <= _TEXT_MAX:
            return msgspec.Raw(encoded)
    return _printable(value if isinstance(value, str) else repr(value))[:_TEXT_MAX]


def decode_error(reply: str, home: str) -> Exception | None:
    """Return the exception for an error reply; None if the reply is not specific to objects."""
    word, _, text = reply.partition(" ")
    if word in {NO_METHOD, ABORTED}:
        return ObjectError(text)
    if reply.removeprefix("ERR ").startswith("unknown command 'OCALL"):
        return ObjectError("the server has no replicated objects: upgrade every node, and start it with --objects")
    if word != RAISED:
        return None
    raised = msgspec.json.decode(text, type=_Raised)
    error = _rebuild(raised, home) or RemoteError(f"{raised.type}: {raised.message}")
    error.add_note(f"In the method:\n{raised.traceback}")
    return error


def _rebuild(raised: _Raised, home: str) -> Exception | None:
    """Build an exception from a module that is already imported. Its `__init__` may take other values than `args`."""
    with suppress(Exception):
        module: object = sys.modules[raised.module or home]
        kind = reduce(lambda owner, name: vars(owner)[name], raised.type.split("."), module)
        if isinstance(kind, type) and issubclass(kind, Exception):
            error = kind(*raised.args) if raised.module == "builtins" else kind.__new__(kind)
            error.args = tuple(raised.args)
            vars(error).update(raised.attributes)
            return error
    return None
