"""The names of a scenario's input files as their author wrote them.

A name may contain placeholders, as in `scen-{speed}-{seed}`, and then stands for a family of files. `{seed}` is the
run's seed, and a study gives the other values. A placeholder may have a format of Python's, as in `{seed:03}`.
"""

import glob
import math
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from roamcast.topologies.scenario.errors import ScenarioError, format_problem, show
from roamcast.topologies.scenario.keys import PATH_KEYS, Tables, join_key, split_key
from roamcast.util.phrases import abbreviate

SEED = "seed"
# This value of churn.trace means that no host goes down.
NO_CHURN = "none"
# An error lists this many file names.
MAX_LISTED = 4
_PLACEHOLDER = re.compile(r"\{([A-Za-z_][\w.-]*)(?::([^{}]*))?\}")


class FileNames(NamedTuple):
    """The input files of one run, relative to the scenario or study that names them."""

    written: Mapping[str, str] = {}  # by dotted key, with their placeholders
    filled: Mapping[str, str] = {}  # by dotted key, with the values of this run
    parameters: Mapping[str, Any] = {}  # a study's values that only choose files, by name

    @property
    def per_seed(self) -> list[str]:
        """The keys that name another file for each seed."""
        return [key for key, name in self.written.items() if SEED in placeholders(name)]


class FamilyError(ScenarioError):
    """A name with placeholders stands for no file with the values at hand. A study may give others."""


class MissingFileError(FamilyError):
    """Some members of a family of files do not exist."""

    def __init__(self, path: Path, key: str, folder: Path, pattern: str, names: Sequence[str]) -> None:
        self.family = (path, key, folder, pattern)
        self.names = names
        wildcard = _PLACEHOLDER.sub("*", glob.escape(pattern)).rstrip("*") + "*"
        if existing := sorted(glob.glob(wildcard, root_dir=folder), key=lambda name: (len(name), name)):
            others = abbreviate(existing, MAX_LISTED)
            hint = f"add the missing files, or change the name, the seeds or the grid; there are {others}"
        else:
            hint = "no file has such a name; the path is relative to the file that gives it"
        found = f"{show(pattern)}, but no file {abbreviate(names, MAX_LISTED)}"
        super().__init__([format_problem(path, key, found, hint)])


def placeholders(name: str) -> list[str]:
    """Return the names between braces in a file name."""
    return [match[1] for match in _PLACEHOLDER.finditer(name)]


def fill(name: str, values: Mapping[str, Any]) -> str:
    """Return a file name with its placeholders replaced. Raises KeyError, or ValueError for an unsuitable format."""
    return _PLACEHOLDER.sub(lambda match: format(values[match[1]], match[2] or ""), name)


def path_values(tables: Tables) -> Iterator[tuple[str, Tables, str]]:
    """Yield (dotted key, table, key within the table) for each value that names a file."""
    groups = tables["groups"] if isinstance(tables.get("groups"), dict) else ()
    for key in (*PATH_KEYS, *(join_key(("groups", name, "mobility", "trace")) for name in groups)):
        *sections, last = split_key(key)
        table: Any = tables
        for section in sections:
            table = table.get(section) if isinstance(table, dict) else None
        if isinstance(table, dict) and isinstance(table.get(last), str):
            yield key, table, last


def resolve(tables: Tables, owners: Mapping[str, Path], values: Mapping[str, Any]) -> FileNames:
    """Fill the placeholders in the file names of `tables`, in place, and return the names.

    `owners` has the scenario file that gives each name, by dotted key. `values` are those of the placeholders.
    Raises FamilyError, or ScenarioError for an unsuitable format.
    """
    written = {}
    filled = {}
    for key, table, last in list(path_values(tables)):
        owner = owners[key]
        folder = owner.parent.absolute()
        pattern = table[last].removeprefix(f"{folder}{os.sep}")
        written[key] = filled[key] = pattern
        choices = [values.get(name) for name in placeholders(pattern)]
        if key == "churn.trace" and (pattern == NO_CHURN or NO_CHURN in choices or math.inf in choices):
            filled[key] = NO_CHURN
            del tables["churn"]
        elif choices and not os.path.exists(folder / pattern):
            filled[key] = _fill_or_refuse(owner, key, pattern, values)
            table[last] = str(folder / filled[key])
            if not os.path.exists(table[last]):
                raise MissingFileError(owner, key, folder, pattern, [filled[key]])
    return FileNames(written, filled)


def _fill_or_refuse(path: Path, key: str, pattern: str, values: Mapping[str, Any]) -> str:
    try:
        return fill(pattern, values)
    except KeyError as error:
        [name] = error.args
        hint = f"list its values in a study, as `{name} = [...]` under [grid], or write one value in its place"
        raise FamilyError([format_problem(path, key, f"{{{name}}}, which has no value", hint)]) from None
    except (TypeError, ValueError) as error:
        hint = "give a format such as {seed:03} or {speed:.1f}"
        raise ScenarioError.at(path, key, f"{show(pattern)}, whose format does not fit ({error})", hint) from None
