"""The base class of messages. Messages are frozen, slotted, keyword-only dataclasses.

Types that are created once per client request, such as `Call` and `Entry`, are the exception: they derive from
`msgspec.Struct` instead of `Message`, because a struct is about ten times cheaper to create.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, TypeVar, dataclass_transform

from msgspec import Struct

_S = TypeVar("_S", bound=Struct)


@dataclass_transform(frozen_default=True, kw_only_default=True)
@dataclass(frozen=True, slots=True, init=False)
class Message:
    """The base class of messages, which are declared with `@dataclass(frozen=True, slots=True, kw_only=True)`.

    The form of earlier releases, `class Note(Message, frozen=True, kw_only=True)` without a decorator, also gives a
    frozen dataclass, but one without slots.
    """

    def __init_subclass__(cls, **options: bool) -> None:
        """Apply `dataclass` to a subclass that has its options in the class statement."""
        if options:
            dataclass(**{"frozen": True, **options})(cls)

    if not TYPE_CHECKING:

        def __init__(self, *values: object, **fields: object) -> None:
            """Turn a subclass with neither decorator nor options into a dataclass when it is first instantiated."""
            dataclass(frozen=True)(type(self)).__init__(self, *values, **fields)


def with_dataclass_fields(struct: type[_S]) -> type[_S]:
    """Register the fields of a frozen struct with `dataclasses`, so that `replace`, `fields` and `asdict` accept it."""
    return dataclass(frozen=True, kw_only=True, init=False, repr=False, eq=False, match_args=False)(struct)
