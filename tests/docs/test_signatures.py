"""`inspect.signature` works on every documented name, as `help`, notebooks and `mock.create_autospec` need it."""

import inspect
import pkgutil
import re
from functools import cached_property

import pytest

from tests.support.command import ROOT

PAGES = [path.read_text(encoding="utf-8") for path in sorted((ROOT / "docs").rglob("*.md"))]
NAMES = sorted({name for page in PAGES for name in re.findall(r"^### (roamcast\.[\w.]+)$", page, re.MULTILINE)})


def functions_of(target):
    """Yield a function, or a class with its public methods and the getters of its properties."""
    if not (inspect.isclass(target) and issubclass(target, BaseException)):  # Python's own have no signature
        yield target
    if not inspect.isclass(target):
        return
    for name in dir(target):
        member = inspect.getattr_static(target, name)
        if name.startswith("_") and name != "__init__":
            continue
        if isinstance(member, property | cached_property):
            yield member.fget if isinstance(member, property) else member.func
        elif isinstance(member, classmethod | staticmethod) or inspect.isfunction(member):
            yield getattr(target, name)


def test_the_manual_shows_all_names_of_the_package():
    import roamcast

    assert {f"roamcast.{name}" for name in roamcast.__all__} - set(NAMES) == {"roamcast.__version__"}


@pytest.mark.parametrize("name", NAMES)
def test_a_documented_name_has_a_signature(name):
    broken = {}
    for function in functions_of(pkgutil.resolve_name(name)):
        try:
            str(inspect.signature(function))
        except NameError as error:
            broken[function.__qualname__] = error.name
    assert broken == {}
