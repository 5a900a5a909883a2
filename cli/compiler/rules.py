"""Finds code that mypyc compiles without complaint, but that then behaves unlike plain Python.

docs/how-to/simulate/compile.md states the rules. Those here need no types; float_sums.py has one that does.
"""

import ast
import builtins
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from roamcast.cli.compiler.dependencies import file_of

SCOPES = (ast.Module, ast.ClassDef, ast.FunctionDef, ast.AsyncFunctionDef)
OPEN_DECORATORS = ("allow_interpreted_subclasses=True", "native_class=False")


class Class(NamedTuple):
    """A class statement at the top of a file."""

    file: Path
    statement: ast.ClassDef


class Sources:
    """The files below `root`, the folder of the package `roamcast`. Each is parsed on its first use."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._trees: dict[Path, ast.Module] = {}

    def tree(self, file: Path) -> ast.Module:
        if file not in self._trees:
            self._trees[file] = ast.parse(file.read_bytes(), file)
        return self._trees[file]

    def place(self, file: Path, node: ast.stmt | ast.ExceptHandler) -> str:
        return f"{file.relative_to(self._root)}:{node.lineno}"

    def bases(self, child: Class) -> list[Class]:
        """Return the direct base classes that Roamcast defines."""
        names = [ast.unparse(base).partition("[")[0] for base in child.statement.bases]
        return [found for name in names if (found := self._find(child.file, name))]

    def ancestors(self, child: Class) -> Iterator[Class]:
        for base in self.bases(child):
            yield base
            yield from self.ancestors(base)

    def _find(self, file: Path, dotted_name: str) -> Class | None:
        """Follow the imports from `file` to the definition of a name, such as `wire.Message`."""
        name, _, attribute = dotted_name.partition(".")
        for statement in self.tree(file).body:
            if isinstance(statement, ast.ClassDef) and statement.name == dotted_name:
                return Class(file, statement)
            if not isinstance(statement, ast.ImportFrom) or not (statement.module or "").startswith("roamcast."):
                continue
            for alias in statement.names:
                if name != (alias.asname or alias.name):
                    continue
                module = f"{statement.module}.{alias.name}" if attribute else f"{statement.module}"
                if source := file_of(self._root, module):
                    return self._find(source, attribute or alias.name)
        return None


def violations(root: Path, compiled_files: Iterable[Path], other_files: Iterable[Path]) -> list[str]:
    """Return a line `file:line: problem; remedy` for each broken rule. Raises SyntaxError."""
    sources = Sources(root)
    compiled = set(compiled_files)
    found: list[str] = []
    for file in sorted(compiled):
        found += _shared_exception_names(sources, file)
        for statement in sources.tree(file).body:
            if isinstance(statement, ast.ClassDef):
                found += _repeated_initializers(sources, Class(file, statement), compiled)
    for file in sorted(set(other_files) - compiled):
        for statement in sources.tree(file).body:
            if isinstance(statement, ast.ClassDef):
                found += _closed_bases(sources, Class(file, statement), compiled)
                found += _hidden_overrides(sources, Class(file, statement), compiled)
    return found


def _shared_exception_names(sources: Sources, file: Path) -> Iterator[str]:
    """mypyc gives a variable one type in its whole function, so the second clause would raise TypeError."""
    for scope in ast.walk(sources.tree(file)):
        if not isinstance(scope, SCOPES):
            continue
        caught: dict[str, str] = {}  # the classes of the first clause, by variable
        for clause in _except_clauses(scope):
            if clause.name is None or clause.type is None:
                continue
            classes = ast.unparse(clause.type)
            if caught.setdefault(clause.name, classes) != classes:
                problem = f"`{clause.name}` already names {caught[clause.name]} in this function"
                yield f"{sources.place(file, clause)}: {problem}; give this `except` clause another variable"


def _except_clauses(node: ast.AST) -> Iterator[ast.ExceptHandler]:
    """Yield the clauses in their order, without those of inner scopes."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.ExceptHandler):
            yield child
        if not isinstance(child, (*SCOPES, ast.expr)):
            yield from _except_clauses(child)


def _closed_bases(sources: Sources, child: Class, compiled: set[Path]) -> Iterator[str]:
    """mypyc refuses an undeclared subclass, but only when it is instantiated."""
    if "Protocol" in map(ast.unparse, child.statement.bases):  # never instantiated
        return
    roots = [ast.unparse(base) for ancestor in sources.ancestors(child) for base in ancestor.statement.bases]
    if any(hasattr(builtins, root) for root in roots):  # such as an exception, which Python itself instantiates
        return
    for base in sources.bases(child):
        if base.file in compiled and not _is_open(base):
            problem = f"the uncompiled {child.statement.name} extends the compiled {base.statement.name}"
            remedy = f"put `@mypyc_attr({OPEN_DECORATORS[0]})` before {sources.place(*base)}"
            yield f"{sources.place(*child)}: {problem}; {remedy}"


def _repeated_initializers(sources: Sources, child: Class, compiled: set[Path]) -> Iterator[str]:
    """A closed class runs `__init__` as it is allocated, and an open base class then runs its own once more."""
    if _is_open(child) or _has_initializer(child):
        return
    owner = next(filter(_has_initializer, sources.ancestors(child)), None)
    if owner is not None and owner.file in compiled and _is_open(owner):
        problem = f"{child.statement.name} would run the `__init__` of {owner.statement.name} twice"
        yield f"{sources.place(*child)}: {problem}; put `@mypyc_attr({OPEN_DECORATORS[0]})` before it"


def _is_open(cls: Class) -> bool:
    """Return whether uncompiled classes may extend this one."""
    decorators = " ".join(map(ast.unparse, cls.statement.decorator_list))
    return any(option in decorators for option in OPEN_DECORATORS)


def _has_initializer(cls: Class) -> bool:
    return any(isinstance(one, ast.FunctionDef) and one.name == "__init__" for one in cls.statement.body)


def _hidden_overrides(sources: Sources, child: Class, compiled: set[Path]) -> Iterator[str]:
    """mypyc copies any other class attribute into each instance, where it hides the value of a subclass."""
    own = _class_attributes(child)
    for base in sources.ancestors(child):
        if base.file not in compiled:
            continue
        for name, definition in _class_attributes(base).items():
            is_class_var = isinstance(definition, ast.AnnAssign) and "ClassVar" in ast.unparse(definition.annotation)
            if name in own and own[name].value is not None and not is_class_var:
                problem = f"the uncompiled {child.statement.name} overrides `{name}` of a compiled class"
                remedy = f"annotate it as a `ClassVar` in {sources.place(base.file, definition)}"
                yield f"{sources.place(child.file, own[name])}: {problem}; {remedy}"


def _class_attributes(cls: Class) -> dict[str, ast.Assign | ast.AnnAssign]:
    attributes: dict[str, ast.Assign | ast.AnnAssign] = {}
    for statement in cls.statement.body:
        if isinstance(statement, ast.AnnAssign):
            attributes[ast.unparse(statement.target)] = statement
        elif isinstance(statement, ast.Assign):
            attributes.update(dict.fromkeys(map(ast.unparse, statement.targets), statement))
    attributes.pop("__slots__", None)
    return attributes
