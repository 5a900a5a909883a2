"""Mutation operators, and random samples of the mutants that they produce."""

import ast
import difflib
import random
from collections.abc import Iterable, Iterator
from itertools import chain, pairwise, zip_longest
from pathlib import Path
from typing import NamedTuple

PAIRS = (
    (ast.Lt, ast.LtE),
    (ast.Gt, ast.GtE),
    (ast.Eq, ast.NotEq),
    (ast.Is, ast.IsNot),
    (ast.In, ast.NotIn),
    (ast.And, ast.Or),
    (ast.Add, ast.Sub),
    ("min", "max"),
    ("any", "all"),
)
COUNTERPART = dict(PAIRS) | {second: first for first, second in PAIRS}

type Edits = dict[ast.expr | ast.stmt, str]  # the new text of each node, in source order


class Mutant(NamedTuple):
    """One small change to a source file."""

    file: Path
    original: str
    edits: Edits

    def __str__(self) -> str:
        return f"{self.file}:{next(iter(self.edits)).lineno}"

    def source(self) -> str:
        """Return the text of the mutated file."""
        lines = self.original.encode().splitlines(keepends=True)  # ast counts columns in bytes
        for node, text in reversed(self.edits.items()):
            before = lines[node.lineno - 1][: node.col_offset]
            after = lines[node.end_lineno - 1][node.end_col_offset :]
            lines[node.lineno - 1 : node.end_lineno] = [before + text.encode() + after]
        return b"".join(lines).decode()

    def diff(self) -> str:
        """Return the change as a patch for `git apply`."""
        old = self.original.splitlines(keepends=True)
        new = self.source().splitlines(keepends=True)
        return "".join(difflib.unified_diff(old, new, f"a/{self.file}", f"b/{self.file}"))


def deleted_assignments(file: Path) -> Iterator[Mutant]:
    """Yield a mutant without each statement of a function that sets or deletes an attribute or an item.

    Such a mutant often differs only on an object's second use. Constructors are left out, because they would crash.
    """
    text = file.read_text()
    for statement in _state_changes(ast.parse(text), in_function=False):
        yield Mutant(file, text, {statement: "pass"})


def mutants_of(file: Path) -> Iterator[Mutant]:
    """Yield the mutants of a file that change an expression, remove a call or swap two statements."""
    text = file.read_text()
    for node in ast.walk(ast.parse(text)):
        if replacement := _replacement(node):
            yield Mutant(file, text, {node: replacement})
        for first, second in _swappable_statements(node):
            yield Mutant(file, text, {first: ast.unparse(second), second: ast.unparse(first)})


def sample(paths: Iterable[Path], count: int, seed: int) -> list[Mutant]:
    """Draw up to `count` mutants from these files and folders. If possible, half are deleted assignments."""
    files = sorted({file for path in paths for file in (path.rglob("*.py") if path.is_dir() else [path])})
    deletions = [mutant for file in files for mutant in deleted_assignments(file)]
    others = [mutant for file in files for mutant in mutants_of(file)]
    generator = random.Random(seed)
    generator.shuffle(deletions)
    generator.shuffle(others)
    alternating = chain.from_iterable(zip_longest(others, deletions))
    return [mutant for mutant in alternating if mutant is not None][:count]


def _state_changes(node: ast.AST, in_function: bool) -> Iterator[ast.stmt]:
    match node:
        case ast.FunctionDef(name) | ast.AsyncFunctionDef(name):
            in_function = name != "__init__"
        case ast.Assign(targets) | ast.Delete(targets) if in_function and any(map(_is_state, targets)):
            yield node
    for child in ast.iter_child_nodes(node):
        yield from _state_changes(child, in_function)


def _is_state(target: ast.expr) -> bool:
    if isinstance(target, ast.Tuple):
        return any(map(_is_state, target.elts))
    return isinstance(target, ast.Attribute | ast.Subscript)


def _replacement(node: ast.AST) -> str | None:
    """Return the mutated text of a node, or None if no operator applies."""
    match node:
        case ast.Compare(left, [operator], right):
            changed = ast.Compare(left, [COUNTERPART[type(operator)]()], right)
        case ast.BoolOp(operator, values):
            changed = ast.BoolOp(COUNTERPART[type(operator)](), values)
        case ast.BinOp(left, ast.Add() | ast.Sub() as operator, right):
            changed = ast.BinOp(left, COUNTERPART[type(operator)](), right)
        case ast.Call(ast.Name(name), arguments, keywords) if name in COUNTERPART:
            changed = ast.Call(ast.Name(COUNTERPART[name]), arguments, keywords)
        case ast.UnaryOp(ast.Not(), operand):
            changed = operand
        case ast.Constant(value) if type(value) in (int, float):
            return repr(value + 1)
        case ast.Expr(ast.Call()) | ast.AugAssign():
            return "pass"
        case _:
            return None
    return f"({ast.unparse(changed)})"


def _swappable_statements(node: ast.AST) -> Iterator[tuple[ast.stmt, ast.stmt]]:
    """Yield a call and an adjacent call or assignment. Swapping two assignments mostly does nothing, or crashes."""
    for _, block in ast.iter_fields(node):
        if isinstance(block, list):
            for pair in pairwise(block):
                match pair:
                    case (ast.Expr(ast.Call()), ast.Expr(ast.Call()) | ast.Assign()):
                        yield pair
                    case (ast.Assign(), ast.Expr(ast.Call())):
                        yield pair
