"""The base class of the messages that are generated from each messages.toml.

It lies outside node/wire, because that package imports the messages of extensions.
"""

from collections.abc import Iterator
from typing import Any, ClassVar, Self


class Message:
    """A value with named fields. Never assign to a field: channels, stores and simulated hosts share the object.

    The methods are those of a named tuple. Hot paths use the attributes and the constructor, which are much faster.
    """

    __slots__ = ("encoded",)
    code: ClassVar[int]
    name: ClassVar[str]  # as in messages.toml, for records and tables
    family: ClassVar[str]
    scope: ClassVar[str]  # "hop" or "link"
    _fields: ClassVar[tuple[str, ...]]

    encoded: bytes  # the codec's cache; if not empty, these bytes decode to the same values of the same types

    def astuple(self) -> tuple[Any, ...]:
        """Return the values of the fields."""
        raise NotImplementedError

    def _replace(self, **changes: Any) -> Self:
        cls: Any = type(self)
        values = list(self.astuple())
        for name, value in changes.items():
            values[cls._fields.index(name)] = value
        changed: Self = cls(*values)
        return changed

    def __iter__(self) -> Iterator[Any]:
        return iter(self.astuple())

    def __getitem__(self, index: int | slice) -> Any:
        return self.astuple()[index]

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Message) and type(self) is type(other) and self.astuple() == other.astuple()

    def __hash__(self) -> int:
        return hash((self.code, *self.astuple()))

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), self.astuple()

    def __repr__(self) -> str:
        fields = ", ".join([f"{name}={value!r}" for name, value in zip(self._fields, self.astuple())])
        return f"{type(self).__name__}({fields})"
