"""The source code of a plug-in: its author's files, and the syntax trees of the functions and classes in them."""

import ast
import inspect
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any, NamedTuple

from roamcast.node.schema.plugins import Plugin

FunctionNode = ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda


class Mistake(NamedTuple):
    """A mistake and its place. The message includes the remedy."""

    file: Path
    line: int
    message: str

    def __str__(self) -> str:
        folder = Path.cwd()
        file = self.file.relative_to(folder) if self.file.is_relative_to(folder) else self.file
        return f"{file}:{self.line}: {self.message}"


class Function(NamedTuple):
    """A function of the plug-in's author."""

    value: Any  # a FunctionType, which mypy would bind like a method
    node: FunctionNode
    file: Path


class Source:
    """The plug-in's file, the author's modules that it imports, and the modules of its base classes.

    Attributes:
        cls: The plug-in's class.
        trees: The syntax tree of each file that can be read.
    """

    def __init__(self, plugin: Plugin) -> None:
        self.cls: type = plugin.value
        self._main_file = plugin.file.resolve()
        files = [self._main_file, *plugin.modules()]
        for base in self.cls.__mro__:
            package = base.__module__.partition(".")[0]
            if package != "roamcast" and package not in sys.stdlib_module_names and (file := _file_of(base)):
                files.append(file)
        self.trees: dict[Path, ast.Module] = {}
        for file in files:
            with suppress(OSError, SyntaxError, ValueError):  # a package may come without its source
                self.trees[file] = ast.parse(file.read_bytes())

    def is_own(self, cls: type) -> bool:
        """Return whether the author wrote a class."""
        return _file_of(cls) in self.trees

    def function(self, value: object) -> Function | None:
        """Return a function with its syntax tree, or None unless it is a function that the author wrote."""
        if not isinstance(value, FunctionType):
            return None
        code = value.__code__
        file = Path(code.co_filename).resolve()
        if file not in self.trees:
            return None
        for node in ast.walk(self.trees[file]):
            if isinstance(node, FunctionNode) and _name_and_line(node) == (code.co_name, code.co_firstlineno):
                return Function(value, node, file)
        return None

    def functions(self, member: object) -> list[Function]:
        """Return the author's functions behind a member of a class or module, which may be decorated."""
        found = []
        visited = set()
        todo = [member]
        while todo:
            value = todo.pop()
            if id(value) in visited:
                continue
            visited.add(id(value))
            if function := self.function(value):
                found.append(function)
            todo += _wrapped(value)
        return found

    def methods(self, cls: type) -> Iterator[tuple[str, Function]]:
        """Yield the names and functions of a class and of those of its bases that the author wrote."""
        for base in filter(self.is_own, cls.__mro__):
            for name, member in vars(base).items():
                for function in self.functions(member):
                    yield name, function

    def modules(self) -> Iterator[tuple[Path, ModuleType]]:
        """Yield the loaded modules that define the plug-in's classes."""
        for base in filter(self.is_own, self.cls.__mro__):
            if file := _file_of(base):
                yield file, sys.modules[base.__module__]

    def mistake_in(self, name: str, message: str) -> Mistake:
        """Return a mistake at the definition of the plug-in's method, or of its class if it has no such method."""
        for method_name, function in self.methods(self.cls):
            if method_name == name:
                return Mistake(function.file, function.node.lineno, message)
        for file, tree in self.trees.items():
            for node in ast.walk(tree):
                if isinstance(node, ast.ClassDef) and node.name == self.cls.__name__:
                    return Mistake(file, node.lineno, message)
        return Mistake(self._main_file, 1, message)


def _file_of(cls: type) -> Path | None:
    name = getattr(sys.modules.get(cls.__module__), "__file__", None)
    return Path(name).resolve() if name else None


def _name_and_line(node: FunctionNode) -> tuple[str, int]:
    """Return the name and the first line of a function, as its code object has them."""
    if isinstance(node, ast.Lambda):
        return "<lambda>", node.lineno
    first = node.decorator_list[0] if node.decorator_list else node
    return node.name, first.lineno


def _wrapped(value: object) -> list[object]:
    """Return the functions that a decorator has wrapped in `value`."""
    if isinstance(value, property):
        return [value.fget, value.fset]
    if isinstance(value, classmethod | staticmethod) or inspect.ismethod(value):
        return [value.__func__]
    wrapped = [inspect.getattr_static(value, "__wrapped__", None)]
    if isinstance(value, FunctionType):
        wrapped += closure_of(value).values()
    return [one for one in wrapped if inspect.isfunction(one)]


def closure_of(function: FunctionType) -> dict[str, object]:
    """Return the variables that a function takes from an enclosing function."""
    variables = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # not assigned yet
            variables[name] = cell.cell_contents
    return variables
