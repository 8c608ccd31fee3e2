"""The project's rules that can be checked on the source, each a function from source to complaints."""

import ast
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from graphlib import CycleError, TopologicalSorter
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent


IMPURE_MODULES = frozenset(
    {"asyncio", "datetime", "multiprocessing", "os", "secrets", "socket", "subprocess", "threading", "time", "uuid"}
)
PORTS: Mapping[str, frozenset[str]] = {
    "actors/runtime/clock.py": frozenset({"time"}),
    "actors/runtime/core_inbox.py": frozenset({"socket"}),
    "actors/runtime/standby.py": frozenset({"get", "socket", "threading", "time"}),
    "actors/runtime/intake.py": frozenset({"socket"}),
    "actors/runtime/logical_clock.py": frozenset({"threading"}),
    "actors/runtime/dispatcher.py": frozenset({"ActorRegistry", "socket", "threading"}),
    "actors/runtime/inboxes.py": frozenset({"get", "threading"}),
    "actors/runtime/pykka_internals.py": frozenset({"get", "threading"}),
    "actors/runtime/threads.py": frozenset({"socket"}),
    "actors/runtime/timers.py": frozenset({"threading"}),
    "actors/runtime/udp.py": frozenset({"socket"}),
}
"""The modules that do I/O for the actors, and the impure modules that each may use."""

IMPURE_HELPERS: Mapping[str, frozenset[str]] = {
    "actors/machines/shapes.py": frozenset({"datetime", "uuid"}),  # only as the types of values
    "kvstore/connections/diagnostics/commands.py": frozenset({"secrets"}),  # ACL GENPASS
    "kvstore/lua/engine.py": frozenset({"threading"}),  # an interpreter for each thread
    "kvstore/lua/isolated.py": frozenset({"socket", "subprocess", "time"}),  # the process for retried scripts
    "kvstore/lua/runner.py": frozenset({"time"}),  # the time limit of scripts
    "util/work.py": frozenset({"threading"}),  # a counter for each thread
    "protocol/net/hello.py": frozenset({"socket"}),  # the control actors import only data types and constants
}
"""The other exceptions. `CONTRIBUTING.md` names those that can change a result."""

MAY_SKIP_UNREADABLE = frozenset(
    {
        "node.py",  # it looks for its own source, before it can import any
        "recording/source.py",  # the method of os.DirEntry, which raises
        "server/monitoring/monitored_storage.py",  # /proc
        "simulator/explore/campaign/coverage_source.py",  # our own source
        "simulator/grading/intake/archives.py",  # a private copy of a submission, with any links that it has
        "simulator/grading/intake/programs.py",  # the same
        "simulator/real/guard.py",  # /proc
        "simulator/real/orphans.py",  # /proc
        "typed_raft/cli/demo.py",  # the spelling of a hint
        "typed_raft/objects/worker/loading.py",  # modules that are already imported
        "util/scratch.py",  # SQLite skips such a directory too
    }
)
"""The files in which no decision about data rests on whether a file exists."""


_parsed = cache(ast.parse)


@dataclass(frozen=True, slots=True, kw_only=True)
class Source:
    """One Python file; `path` is relative to the root, with slashes."""

    path: str
    text: str

    @property
    def package(self) -> str:
        """The top package or module that the file belongs to."""
        return self.path.split("/")[0].removesuffix(".py")

    @property
    def tree(self) -> ast.Module:
        return _parsed(self.text, self.path)

    def complaint(self, node: ast.stmt | ast.expr, what: str) -> str:
        return f"{self.path}:{node.lineno}: {what}"


def sources() -> tuple[Source, ...]:
    """All of the project's Python files, stubs aside."""
    tops = sorted(path.parent for path in ROOT.glob("*/__init__.py"))
    paths = [*sorted(ROOT.glob("*.py")), *(path for top in tops for path in sorted(top.rglob("*.py")))]
    return tuple(Source(path=path.relative_to(ROOT).as_posix(), text=path.read_text("utf-8")) for path in paths)


def imported(tree: ast.AST) -> Iterator[tuple[ast.stmt, str, tuple[str, ...]]]:
    """Each import as its statement, the module, and the names taken from it."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from ((node, alias.name, ()) for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module is not None and not node.level:
            yield node, node.module, tuple(alias.name for alias in node.names)


def modules_without_docstring(source: Source) -> list[str]:
    return [] if ast.get_docstring(source.tree) else [f"{source.path}: has no docstring"]


def checks_that_hide_errors(source: Source) -> list[str]:
    """Uses of the methods of `Path` that take unreadable for absent. Without types, they are known by their calls."""
    return [
        source.complaint(node, f"{node.func.attr} takes unreadable for absent; use util.presence")
        for node in ast.walk(source.tree)
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute)
        if node.func.attr in {"glob", "rglob"}
        or (node.func.attr in {"exists", "is_dir", "is_file", "is_symlink"} and not node.args)
    ]


def imports_of_test_modules(source: Source) -> list[str]:
    """Imports from a `test_*` module, which could then no longer be moved or deleted alone."""
    if not re.search(r"(?<!def )\btest_", source.text):  # parsing every file takes seconds
        return []
    return [
        source.complaint(node, f"imports {path}; move what is shared into a support module")
        for node, module, names in imported(source.tree)
        for path in [f"{module}.{name}" for name in names] or [module]
        if path.startswith("tests.") and ".test_" in path
    ]


def touches_of_the_world(source: Source) -> list[tuple[str, str]]:
    """What makes an actor depend on more than its messages: (what, complaint)."""
    return [*_impure_imports(source), *_impure_uses(source)]


def _impure_imports(source: Source) -> Iterator[tuple[str, str]]:
    for node, module, names in imported(source.tree):
        top = module.split(".")[0]
        if top in IMPURE_MODULES:
            yield top, source.complaint(node, f"imports {top}")
        elif module == "actors.runtime.clock" and not source.path.startswith("actors/runtime/"):
            yield "clock", source.complaint(node, "imports the runtime's clock")
        elif top == "random" and set(names) != {"Random"}:
            yield top, source.complaint(node, "takes more of random than the class Random, to be seeded")
        elif "ActorRegistry" in names:
            yield "ActorRegistry", source.complaint(node, "uses the registry")


def _impure_uses(source: Source) -> Iterator[tuple[str, str]]:
    for node in ast.walk(source.tree):
        match node:
            case ast.Attribute(attr="ActorRegistry"):
                yield "ActorRegistry", source.complaint(node, "uses the registry")
            case ast.Call(func=ast.Attribute(attr="ask" | "proxy" as method)):
                yield method, source.complaint(node, f"waits for an answer with {method}()")
            case ast.Call(func=ast.Attribute(attr="get"), args=[], keywords=[]):
                yield "get", source.complaint(node, "waits for a future or a mailbox")
            case ast.Call(func=ast.Name(id="Random"), args=[], keywords=[]):
                yield "Random", source.complaint(node, "makes a generator without a seed")
            case _:
                pass


PER_REQUEST_RECORDS = frozenset({"Call", "Entry", "ForwardedRequest", "Received", "StoredReply", "Write"})
"""The classes of `messages` that may be structs, because a batch holds one of them per client request."""


def messages_that_are_not_plain_data(source: Source) -> list[str]:
    """Check that messages are frozen, slotted, keyword-only dataclasses; per-request records may be structs."""
    messages = {"Message"}
    found = []
    for node in ast.walk(source.tree):
        if not isinstance(node, ast.ClassDef) or node.name == "Message":
            continue
        bases = {ast.unparse(base).removeprefix("msgspec.") for base in node.bases}
        decorators = [each for each in node.decorator_list if "dataclass" in ast.unparse(each)]
        missing: set[str] = set()
        if bases & messages:
            messages.add(node.name)
            keywords = [keyword for each in decorators if isinstance(each, ast.Call) for keyword in each.keywords]
            missing = {"frozen", "slots", "kw_only"} - _true_keywords(keywords)
        elif "Struct" in bases and node.name in PER_REQUEST_RECORDS:
            missing = {"frozen", "kw_only"} - _true_keywords(node.keywords)
        elif decorators or ("Struct" in bases and not node.name.startswith("_")):
            found.append(source.complaint(node, f"{node.name} is not derived from Message"))
        if missing:
            found.append(source.complaint(node, f"{node.name} lacks {', '.join(sorted(missing))}"))
    return found


def _true_keywords(keywords: list[ast.keyword]) -> set[str | None]:
    return {each.arg for each in keywords if isinstance(each.value, ast.Constant) and each.value.value is True}


def handlers(source: Source) -> list[ast.FunctionDef]:
    """The `on_receive` of each actor; that of a protocol has nothing to handle."""
    return [
        method
        for actor in ast.walk(source.tree)
        if isinstance(actor, ast.ClassDef) and not any("Protocol" in ast.unparse(base) for base in actor.bases)
        for method in actor.body
        if isinstance(method, ast.FunctionDef) and method.name == "on_receive"
    ]


def handlers_that_do_more_than_match(source: Source) -> list[str]:
    """An `on_receive` is a docstring and a match over the message, whose last case is `assert_never`."""
    return [
        source.complaint(handler, "on_receive is not just a match that ends in assert_never")
        for handler in handlers(source)
        if not _is_an_exhaustive_match(handler)
    ]


def _is_an_exhaustive_match(handler: ast.FunctionDef) -> bool:
    body = handler.body[1:] if ast.get_docstring(handler) else handler.body
    message = handler.args.args[-1].arg
    match body:
        case [ast.Match(subject=ast.Name(id=subject), cases=[*_, last])]:
            return subject == message and ast.unparse(last) == f"case _:\n    assert_never({message})"
        case _:
            return False


def second_dispatches(source: Source) -> list[str]:
    """Tests of a message's type outside of `on_receive`, whose `else` would silently take a new type."""
    return [
        source.complaint(node, "dispatches a message outside of on_receive")
        for node in (ast.walk(source.tree) if handlers(source) else ())
        if isinstance(node, ast.Call) and ast.unparse(node).startswith("isinstance(message,")
    ]


def methods_with_results(source: Source) -> set[str]:
    return {
        node.name
        for node in ast.walk(source.tree)
        if isinstance(node, ast.FunctionDef) and node.returns and ast.unparse(node.returns) != "None"
    }


def with_direct_imports(chosen: tuple[Source, ...], sources: tuple[Source, ...]) -> tuple[Source, ...]:
    names = {module_of(source): source for source in sources}
    return tuple(dict.fromkeys([*chosen, *(names[name] for source in chosen for name in _imported(source, names))]))


def circle_of_imports(sources: tuple[Source, ...]) -> list[str]:
    """Modules that import one another, the first of them twice; none when they can be read in some order."""
    names = {module_of(source): source for source in sources}
    graph = {name: {module for module in _imported(source, names) if module != name} for name, source in names.items()}
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as error:
        return list(error.args[1])
    return []


def module_of(source: Source) -> str:
    """How a file is imported."""
    return source.path.removesuffix(".py").removesuffix("/__init__").replace("/", ".")


def _imported(source: Source, names: Mapping[str, Source]) -> Iterator[str]:
    """The modules that a file imports, wherever in it; of a package, the module in it that is meant, if it is one."""
    for _, module, taken in imported(source.tree):
        inner = [f"{module}.{name}" for name in taken]
        yield from (name for name in inner if name in names)
        if module in names and (not inner or any(name not in names for name in inner)):
            yield module
