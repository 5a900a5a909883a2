"""The classes of all messages, including those of extensions, and the sets that messages.toml defines."""

from collections.abc import Callable
from typing import Final

from roamcast.installed import modules as extension_modules
from roamcast.node import schema
from roamcast.node.schema.message import Message
from roamcast.node.wire import messages

__all__ = ["BACKFILL", "CLASSES", "URGENT", "having", "select"]


def _described_classes() -> dict[str, type[Message]]:
    """Set the class variables of the generated classes. Return the classes by their names in messages.toml."""
    generated = dict(vars(messages))
    for module in extension_modules("messages"):
        generated.update(vars(module))
    classes: dict[str, type[Message]] = {}
    for name, table in schema.messages().items():
        cls = classes[name] = generated[table.class_name]
        cls.code = table.code
        cls.name = name
        cls.family = table.family
        cls.scope = table.scope
        cls._fields = tuple([field.name for field in table.fields])
    return classes


CLASSES: Final = _described_classes()


def select(test: Callable[[schema.MessageSchema], bool]) -> frozenset[type[Message]]:
    """Return the classes whose tables pass a test."""
    return frozenset([CLASSES[name] for name, table in schema.messages().items() if test(table)])


def having(trait: str) -> frozenset[type[Message]]:
    """Return the classes with one of `schema.TRAITS`."""
    return select(lambda table: trait in table.traits)


URGENT: Final = select(lambda table: table.priority == "urgent")
BACKFILL: Final = select(lambda table: table.priority == "backfill")
