"""The search of a value for its parts of certain types. It enters only the parts whose types may contain one."""

from collections import deque
from collections.abc import Callable, Iterator
from typing import Any, Final

from typed_raft.objects.values.json_types import EACH, KEY, JsonType, Record
from typed_raft.objects.values.records import is_typed_dict

_COLLECTIONS: Final = (list, tuple, set, frozenset, deque)


class Search:
    """A search of the values of the type `root`. It is false if they can have no wanted part."""

    def __init__(self, root: JsonType, is_wanted: Callable[[JsonType], bool]) -> None:
        self._root: Final = root
        self._wanted: Final = set(filter(is_wanted, root.walk()))
        leading = {each for each in root.walk() if self._wanted and not self._wanted.isdisjoint(each.walk())}
        self._routes: Final = {
            each: [(name, child) for name, child in each.children.items() if child in leading and name != KEY]
            for each in leading
        }

    def __bool__(self) -> bool:
        return bool(self._wanted)

    def __call__(self, value: object) -> Iterator[tuple[JsonType, list[Any]]]:
        """Yield each wanted type with the parts in its place. In a union, these may be of the other members too."""
        pending = [(self._root, [value])]
        while pending:
            of, values = pending.pop()
            if of in self._wanted:
                yield of, values
            for name, child in self._routes[of]:
                if parts := _parts(of, name, values):
                    pending.append((child, parts))


def _parts(of: JsonType, name: str, values: list[Any]) -> list[Any]:
    """Return what the values of a type have in the place of its child `name`."""
    if isinstance(of, Record):
        if is_typed_dict(of.cls):
            return [each[name] for each in values if isinstance(each, dict) and name in each]
        # Only a NamedTuple may have a subclass. In a union with its base, another would be entered twice at each level.
        cls, subclasses = of.cls, of.cls if issubclass(of.cls, tuple) else ()
        return [getattr(e, of.names[name], None) for e in values if type(e) is cls or isinstance(e, subclasses)]
    if of.kind == "union":
        return values
    if of.kind == "dict":
        return [part for each in values if isinstance(each, dict) for part in each.values()]
    if name == EACH:
        return [part for each in values if isinstance(each, _COLLECTIONS) for part in each]
    return [each[int(name)] for each in values if isinstance(each, list | tuple) and len(each) > int(name)]
