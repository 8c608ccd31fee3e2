"""The docstrings of a class's attributes, which exist only in its source."""

import ast
import inspect
from itertools import pairwise


def attribute_docstrings(declared: type) -> dict[str, str]:
    """Return the docstring of each field or enum member that has one, as a single line."""
    (definition,) = ast.parse(inspect.getsource(declared)).body
    assert isinstance(definition, ast.ClassDef)
    return {
        ast.unparse(field.target if isinstance(field, ast.AnnAssign) else field.targets[0]): " ".join(
            ast.literal_eval(following.value).split()
        )
        for field, following in pairwise(definition.body)
        if isinstance(field, ast.AnnAssign | ast.Assign) and isinstance(following, ast.Expr)
    }
