"""The intended differences from the previous release. Empty the list when `PREVIOUS` changes."""

LISTED = {
    "refuses only a lookup that finds nothing": lambda part, it: (
        part == "members"
        and (it.aspect == "former refusal" or (it.aspect == "other schema record" and "former_keys" in str(it.new)))
    ),
    "It now follows every cycle": lambda part, it: (
        part == "families"
        and {"cycle", "migration"} <= it.traits
        and (
            "new is wrong" not in it.traits
            # The class is warned of the missed path, where the previous release must be wrong too, or refuse.
            or ("one path of several" in it.traits and ("old is wrong" in it.traits or it.aspect == "former refusal"))
        )
        and (
            it.aspect in {"former refusal", "other stored values"}
            or (it.aspect == "other result" and "old is wrong" in it.traits)
        )
    ),
    "A `TypedDict` with a generic base": lambda part, it: (
        part == "families"
        and {"typed dict with a generic base", "old is wrong"} <= it.traits
        and it.aspect in {"former refusal", "other error", "other result"}
    ),
    "A generic base of a replicated class has its type argument": lambda part, it: (
        part == "hierarchies"
        and "generic base" in it.traits
        and (
            it.aspect in {"other digests", "other schema record"}
            or (it.aspect == "new refusal" and (it.step.startswith("append") or it.run == "new caller"))
        )
    ),
    "A field that two bases inherit": lambda part, it: (
        part == "hierarchies"
        and it.step.startswith("defaults")
        and it.traits & {"old is wrong", "new is wrong"} == {"old is wrong"}
    ),
}
"""Words from a line of the changelog, each with a function of a part's name and a `Difference` that it explains."""
