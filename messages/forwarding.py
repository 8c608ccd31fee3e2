"""What a node passes on of a client's requests: the leader works out what any node was asked."""

from typing import Final

from msgspec import UNSET, Struct, UnsetType

from messages.call import Call
from messages.ids import WireIndex
from messages.message import with_dataclass_fields


@with_dataclass_fields
class Asked(Struct, frozen=True, kw_only=True):
    """A request of the client behind `connection`; what one connection asks takes effect in order."""

    connection: int
    call: Call
    ends: WireIndex | UnsetType = UNSET
    """The number of a request that is to wait no longer; the answer is what that is answered.

    Nothing, when it was given something, which its asker is told by itself.
    """


WAITS: Final = ""
"""What a request is answered that has to wait until there is something to take."""
