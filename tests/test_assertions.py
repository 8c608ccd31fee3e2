"""Nothing depends on what `python -O` and `-OO` remove: assertions in the product only narrow types.

What must hold is looked at by `if`, and raised, so that it holds however the replica is started.
"""

import ast

import pytest

from tests import layout
from tests.layout import ROOT, Source

PRODUCT = tuple(source for source in layout.sources() if source.package != "tests")
LEFT_OUT = frozenset({"__doc__", "__debug__", "getdoc"})
"""Docstrings are gone with `-OO`, and `__debug__` is another with `-O`."""


def having(*words: str) -> tuple[Source, ...]:
    """The sources in which any of `words` stands: to parse all would take seconds."""
    return tuple(source for source in PRODUCT if any(word in source.text for word in words))


def assertions_that_do_more(source: Source) -> list[str]:
    """Those that are not `place is not None` or `isinstance(place, type)`: they call, change or guard something."""
    return [
        source.complaint(node, f"guards or does something that python -O leaves out: {ast.unparse(node.test)}")
        for node in ast.walk(source.tree)
        if isinstance(node, ast.Assert) and not _tells_a_type(node.test)
    ]


def _tells_a_type(test: ast.expr) -> bool:
    match test:
        case ast.Compare(left=place, ops=[ast.IsNot()], comparators=[ast.Constant(value=None)]):
            return _is_place(place)
        case ast.Call(func=ast.Name(id="isinstance"), args=[place, types], keywords=[]):
            return _is_place(place) and all(map(_is_place, _united(types)))
        case _:
            return False


def _is_place(expression: ast.expr) -> bool:
    """A name, or an attribute of one, and so on: looking at it changes nothing."""
    while isinstance(expression, ast.Attribute):
        expression = expression.value
    return isinstance(expression, ast.Name)


def _united(types: ast.expr) -> list[ast.expr]:
    match types:
        case ast.BinOp(left=left, op=ast.BitOr(), right=right):
            return [*_united(left), *_united(right)]
        case _:
            return [types]


def looks_at_what_is_left_out(source: Source) -> list[str]:
    return [
        source.complaint(node, f"depends on {name}")
        for node in ast.walk(source.tree)
        if isinstance(node, ast.Name | ast.Attribute)
        and (name := node.id if isinstance(node, ast.Name) else node.attr) in LEFT_OUT
    ]


def complaints_about(line: str) -> list[str]:
    return assertions_that_do_more(Source(path="actors/bad.py", text=line))


def test_assert_statements_in_product_code_only_narrow_types() -> None:
    sources = having("assert")
    assert sources
    assert [complaint for source in sources for complaint in assertions_that_do_more(source)] == []


@pytest.mark.parametrize("path", ["storage/sqlite.py", "actors/storage.py"])
def test_assertion_lint_reports_a_side_effect_in_an_assert_of_the_disk_id_check(path: str) -> None:
    """Under `python -O` replicas would forget their peers' disks, and elect no leader after a power cut."""
    right = """\
        if self._disks.setdefault(replica, disk) != disk:
            raise AssertionError("another disk ID is already registered for this replica")
"""
    wrong = '        assert self._disks.setdefault(replica, disk) == disk, "another disk ID is registered"\n'
    text = (ROOT / path).read_text("utf-8")
    assert text.count(right) == 1
    (complaint,) = assertions_that_do_more(Source(path=path, text=text.replace(right, wrong)))
    assert "self._disks.setdefault(replica, disk) == disk" in complaint


@pytest.mark.parametrize(
    "line",
    [
        "assert names.pop()",
        "assert names.pop() is not None",
        "assert (name := names) is not None",
        "assert isinstance(names.pop(), str)",
        "assert isinstance(name, kinds.pop() | str)",
        "assert self.note(name).kept is not None",
        "assert [names.append(name) for name in others]",
        "assert term > old_term, 'terms only grow'",
        "assert name is not None and names.pop()",
        "assert False",
    ],
)
def test_assertion_lint_reports_an_assert_with_a_side_effect_or_a_safety_guard(line: str) -> None:
    assert len(complaints_about(line)) == 1


@pytest.mark.parametrize(
    "line",
    [
        "assert name is not None",
        "assert self._transfer.chunk is not None, 'there is one'",
        "assert isinstance(self.record, Took | records.Did)",
        "if term <= old_term:\n    raise AssertionError('terms only grow')",
    ],
)
def test_assertion_lint_allows_type_narrowing_asserts_and_raise_statements(line: str) -> None:
    assert complaints_about(line) == []


def test_product_code_does_not_read_docstrings_at_run_time() -> None:
    """Benchmarks are not shipped, and use their docstrings only as the description in `--help`."""
    shipped = [source for source in having(*LEFT_OUT) if source.package != "benchmarks"]
    assert [complaint for source in shipped for complaint in looks_at_what_is_left_out(source)] == []


@pytest.mark.parametrize(
    "line", ["print(__doc__)", "print(main.__doc__)", "if __debug__: pass", "inspect.getdoc(main)"]
)
def test_lint_reports_code_that_depends_on_a_docstring(line: str) -> None:
    assert len(looks_at_what_is_left_out(Source(path="node.py", text=line))) == 1
