"""The records of correct puts and gets, for the tests of the history check."""

from tests.audit.facts import Facts, entry


def put(facts: Facts, node: int, mid: str, index: int, value: str = "v") -> None:
    """Add a correct put: requested, committed, answered and applied."""
    facts.asks(node, "put", mid, value)
    commit(facts, node, mid, index, value)


def commit(facts: Facts, node: int, mid: str, index: int, value: str = "v") -> None:
    """Consensus answers, and has the state machine apply."""
    told = facts.took(node, "consensus", "Appended", {})
    facts.answers(node, "ok", mid)
    facts.takes_apply(node, index, entry(1, mid, value), by=told)


def get(facts: Facts, node: int, mid: str, value: str) -> None:
    """A get, and its answer."""
    facts.asks(node, "get", mid)
    facts.answers(node, "ok", mid, "state_machine", value=value)
