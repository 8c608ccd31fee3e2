"""The parts of a value that its JSON lacks. A decoder sees only the result, such as `null` in place of infinity."""

from collections.abc import Iterator
from math import isfinite

from typed_raft.objects.values.json_types import KEY
from typed_raft.objects.values.losses import walk


def refuse_unencoded(value: object, encoded: bytes, label: str) -> None:
    """Raise TypeError if the encoder has silently replaced or skipped a part of a value."""
    for cause in _unencoded(value, encoded):
        raise TypeError(f"{label} cannot be stored as JSON: {cause}") from None


def _unencoded(value: object, encoded: bytes) -> Iterator[str]:
    for path, part in walk(value):
        if isinstance(part, float) and not isfinite(part) and path[-1:] != (KEY,):  # a key is written as a string
            place = f" at `{'.'.join(map(str, path)):.100}`" * bool(path)
            yield f"the float {part}{place} is not finite: allow None and write that, or declare a Decimal"
        for field in getattr(type(part), "__attrs_attrs__", ()):
            if field.name.startswith("_") and f'"{field.name}":'.encode() not in encoded:
                if factory := getattr(default := field.default, "factory", None):
                    default = factory(part) if default.takes_self else factory()
                if getattr(part, field.name, default) != default:
                    yield (
                        f"{type(part).__name__}.{field.name} is a private field of an attrs class, which is not "
                        f"stored: name it {field.name.lstrip('_')}, or use a dataclass"
                    )
