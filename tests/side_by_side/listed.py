"""The intended differences from the previous release. Empty the list when `PREVIOUS` changes."""

import json


def _without_additions(record):
    whole = json.loads(record or "{}")
    for field in whole.get("fields", {}).values():
        field.pop("classes", None)
        field.pop("defaults", None)
    return whole


def _only_adds_to_the_record(_part, difference):
    is_of_record = difference.aspect == "other schema record"
    return is_of_record and _without_additions(difference.old) == _without_additions(difference.new)


LISTED = {"records the class of each stored record": _only_adds_to_the_record}
"""Words from a line of the changelog, each with a function of a part's name and a `Difference` that it explains."""
