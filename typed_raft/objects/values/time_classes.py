"""Subclasses of `date`, `datetime` and `time`, which msgspec does not know.

While freezegun is active, such subclasses replace `date` and `datetime` in every module, also in this one. So no code
may compare a class with these names.
"""

from datetime import date, datetime, time
from typing import Any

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
        msgspec.json.encode(value)  # raises, unless the value is unsupported only as a key
        raise TypeError("Only dicts with str-like or number-like keys are supported")
    day = (value.year, value.month, value.day) if isinstance(value, date) else ()
    if isinstance(value, datetime | time):
        return cls(*day, value.hour, value.minute, value.second, value.microsecond, value.tzinfo, fold=value.fold)
    return cls(*day)
