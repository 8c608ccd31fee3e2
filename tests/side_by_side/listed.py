"""The intended differences from the previous release. Empty the list when `PREVIOUS` changes."""


def _refuses(text):
    return lambda _, each: text in getattr(each.new, "text", "")


def _is_of_literal_keys(part, difference):
    is_recorded = difference.aspect in {"other digests", "other schema record"} or "$literal" in str(difference.new)
    is_refused = "former type" in str(difference.new) or difference.aspect == "other stored values"
    return "Literal" in difference.traits and (is_recorded or (part == "members" and is_refused))


LISTED = {
    "must name each place that holds the class": _refuses("but not in all that hold it"),
    "A name that takes the place of another needs a migration": _refuses("would get the data of"),
    "records the values of a `Literal` in its keys": _is_of_literal_keys,
}
"""Words from a line of the changelog, each with a function of a part's name and a `Difference` that it explains."""
