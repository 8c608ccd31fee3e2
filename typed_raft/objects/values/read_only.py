"""Lists, dicts and sets that refuse changes, for the copy of a field that a caller gets."""

from typing import Any, Final, Never

from typed_raft.objects.errors import ObjectError
from typed_raft.objects.values.annotations import DICTS
from typed_raft.objects.values.records import attributes_of, set_field

_CHANGES: Final[dict[type, str]] = {
    list: "append clear extend insert pop remove reverse sort __delitem__ __iadd__ __imul__ __setitem__",
    dict: "clear pop popitem setdefault update __delitem__ __ior__ __setitem__",
    set: "add clear discard pop remove update difference_update intersection_update symmetric_difference_update "
    "__iand__ __ior__ __isub__ __ixor__",
}


class _LikeBase(type):
    """The metaclass of a class that equals its base, because serializers such as PyYAML look up exact types."""

    def __eq__(cls, other: object) -> bool:
        return other is cls or other is cls.__base__

    def __hash__(cls) -> int:
        return hash(cls.__base__)


def _refuse(self: object, *_: object, **__: object) -> Never:
    raise ObjectError(
        f"This {type(self).__name__} is a copy of an object's data, so a change would not be saved: make it in a "
        "method with @command. For a value of your own, use copy.deepcopy()."
    )


def _guard(base: type) -> type:
    """Return the subclass that refuses changes. Calling, copying or pickling it gives the base."""
    body: dict[str, object] = dict.fromkeys(_CHANGES[base].split(), _refuse)
    body["__new__"] = lambda _, *arguments, **keywords: base(*arguments, **keywords)
    body["__reduce_ex__"] = lambda self, _: (base, (base(self),))
    body["__repr__"] = lambda self: repr(base(self))
    return _LikeBase(base.__name__, (base,), body | {"__slots__": ()})


_GUARDS: Final = {each: _guard(each) for each in _CHANGES}
_SCALARS: Final = frozenset({str, int, bool, float, type(None)})


def read_only(value: Any) -> Any:  # noqa: ANN401  # any decoded value
    """Return a value in which all lists, dicts and sets refuse changes. Its records are changed in place."""
    kind: Any = type(value)
    if kind in _SCALARS:
        return value
    if kind in _GUARDS:
        base: Any = kind if type(kind) is type else kind.__base__
        parts, inner = value, value.values() if isinstance(value, dict) else value
        if not _SCALARS.issuperset(map(type, inner)):
            parts = map(read_only, inner) if inner is value else zip(value, map(read_only, inner), strict=True)
        base.__init__(made := base.__new__(_GUARDS[kind]), parts)
        return made
    if kind in DICTS:  # a frozendict
        return kind(zip(value, map(read_only, value.values()), strict=True))
    if isinstance(value, tuple):
        return tuple.__new__(kind, map(read_only, value))
    if entries := value if isinstance(value, dict) else getattr(value, "__pydantic_extra__", None):
        for key in entries:  # of a defaultdict or the like, which keeps its class
            entries[key] = read_only(entries[key])
    for name in (attributes_of(kind) or {}).values():
        if (guarded := read_only(part := getattr(value, name, None))) is not part:
            set_field(value, name, guarded)
    return value
