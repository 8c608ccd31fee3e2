"""Histories that a test writes by hand, and the verdict on them."""

from linearizability import Lifetimes, Request, Unexplained, judge, with_draws, with_ends

History = list[Request]


def asked(
    command: str, answered: object, invoked_at: float, returned_at: float | None = None, client: str = "a"
) -> Request:
    """A command, or a transaction of several with semicolons between them."""
    commands = tuple(tuple(each.split()) for each in command.split(";"))
    return Request(
        client=client,
        asked=commands if len(commands) > 1 else commands[0],
        answered=answered,
        invoked_at=invoked_at,
        returned_at=returned_at,
    )


def judged(history: History, steps_max: int = 100_000) -> str:
    """The explanation of what is wrong; nothing when the history is linearizable."""
    seen = with_ends(with_draws(history), early_s=0.1, late_s=0.1)
    found = judge(seen, model=Lifetimes(seen), steps_max=steps_max)
    assert found is None or isinstance(found, Unexplained)
    return "" if found is None else found.explanation
