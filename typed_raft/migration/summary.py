"""The count by type with which an import or an export ends."""

from collections import Counter

from kvstore.rdb.model import TYPES


def describe_counts(counts: Counter[str]) -> str:
    """Format counts by type, as in `3 keys (2 string, 1 hash) and 1 function library`."""
    keys, libraries = sum(counts[type_] for type_ in TYPES), counts["library"]
    text = f"{keys:,} key{'' if keys == 1 else 's'}"
    if keys:
        text += f" ({', '.join(f'{counts[type_]:,} {type_}' for type_ in TYPES if counts[type_])})"
    if libraries:
        text += f" and {libraries:,} function {'library' if libraries == 1 else 'libraries'}"
    return text
