"""Execution of a test that `audit extract` has generated."""

from types import FunctionType


def outcome(source: str) -> AssertionError | None:
    """Run the generated test, and return its error, if any."""
    names: dict[str, object] = {}
    exec(compile(source, "extracted", "exec"), names)  # it is what pytest would do
    (test,) = [each for name, each in names.items() if name.startswith("test_")]
    assert isinstance(test, FunctionType)
    try:
        test()
    except AssertionError as error:
        return error
    return None
