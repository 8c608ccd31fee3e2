"""The intended differences from the previous release. Empty the list when `PREVIOUS` changes."""

LISTED = {
    "refuses only a lookup that finds nothing": lambda part, it: (
        part == "members"
        and (it.aspect == "former refusal" or (it.aspect == "other schema record" and "former_keys" in str(it.new)))
    ),
}
"""Words from a line of the changelog, each with a function of a part's name and a `Difference` that it explains."""
