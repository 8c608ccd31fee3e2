"""Subclasses of `date`, `datetime` and `time`, which msgspec does not know.

While freezegun is active, such subclasses replace `date` and `datetime` in every module, also in this one. So no code
may compare a class with these names.
"""

from collections.abc import Iterable, Mapping
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, Final

import msgspec


def _standard_class(cls: type) -> Any:  # noqa: ANN401  # one of three classes, or None
    names = "date", "datetime", "time"
    return next((each for each in cls.__mro__ if each.__module__ == "datetime" and each.__name__ in names), None)


def declared_time(annotation: object) -> type | None:
    """Return the standard class that an annotation is or stands in for. A stand-in accepts that class's values."""
    if isinstance(annotation, type) and (cls := _standard_class(annotation)) and isinstance(cls.min, annotation):
        return type(cls.min)
    return None


def standard_time(value: object) -> object:
    """Return a date or time as a value of its standard class. Raises TypeError for anything else, as msgspec does."""
    cls = _standard_class(type(value))
    if not isinstance(value, date | time) or cls is None:
        try:
            msgspec.json.encode(value)
        except TypeError:
            plain = (each.__name__ for each in (str, int, float, bytes, Decimal) if isinstance(value, each))
            form = next(plain, "dict" if isinstance(value, Mapping) else "list" if isinstance(value, Iterable) else "")
            remedy = f"{form}(value)" if form else "a value of the declared type"
            raise TypeError(f"a {type(value).__name__} would not come back as one: write {remedy}") from None
        raise TypeError("Only dicts with str-like or number-like keys are supported: write a list of pairs")
    day = (value.year, value.month, value.day) if isinstance(value, date) else ()
    if isinstance(value, datetime | time):
        return cls(*day, value.hour, value.minute, value.second, value.microsecond, value.tzinfo, fold=value.fold)
    return cls(*day)


encode_json: Final = msgspec.json.Encoder(enc_hook=standard_time).encode
"""The encoder of values, with such subclasses."""
