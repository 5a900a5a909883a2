"""Resolves references to hosts, in scenarios and on the command line.

A string is a name and an integer is an id. A quoted number that is not a name is also an id. A number is ambiguous if a
host with another id has it as its name (nodes 1, 2 of a trace) or in its name (pi1, pi2). Ambiguous numbers are refused
unless `hosts.numbers` defines their meaning.
"""

import difflib
import re
import unicodedata
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property

from roamcast.topologies.scenario.errors import show
from roamcast.topologies.scenario.inputs.error import InputError
from roamcast.util.phrases import abbreviate

MAX_LISTED = 8  # names in one line
MAX_SEARCHED = 1000  # names among which a hint looks for a similar one
_NUMBER = re.compile(r"(?<![0-9])[0-9]{1,9}(?![0-9])")

type NamingArguments = tuple[tuple[str, ...] | None, int, str | None]


class HostError(InputError):
    """A reference is unknown or ambiguous."""


class Naming:
    """The hosts of a scenario by name and by id."""

    def __init__(self, names: Sequence[str] | None, count: int = 0, numbers: str | None = None) -> None:
        """Use `names` in the order of the ids, or None for `count` unnamed hosts. `numbers` is hosts.numbers."""
        self.names = None if names is None else list(names)
        self.count = count if names is None else len(names)
        self.numbers = numbers
        self._ids = {_composed(name): host for host, name in reversed(list(enumerate(names or ())))}
        self.has_numeric_names = any(_is_number(name) and name != str(host) for name, host in self._ids.items())

    def host(self, value: int | str) -> int:
        """Return the id for a name or number, without a range check. Raises HostError."""
        if isinstance(value, str):
            return self._by_text(value)
        if self.numbers == "names" and self.names is not None:
            return self._by_text(str(value))
        if self.has_numeric_names and self.numbers is None and (str(value) in self._ids or 0 <= value < self.count):
            raise HostError(f"{value}, which could be an id or a name: {self.example()}", self._ambiguity_hint(value))
        return value if self.numbers == "ids" else self._require_unambiguous(value, ', or hosts.numbers = "ids"')

    def existing(self, value: int | str) -> int:
        """Return the id for a name or number, which must be that of a host. Raises HostError."""
        if not 0 <= (host := self.host(value)) < self.count:
            raise HostError(f"{show(value)}, which is not a host", f"expected an id from 0 to {self.count - 1}")
        return host

    def find(self, text: str) -> int | None:
        """Return the id of the host with this name or number, or None if there is no such host."""
        if _composed(text) in self._ids or _is_number(text):  # spares the search for a similar name
            with suppress(HostError):
                return self.existing(text)
        return None

    @property
    def arguments(self) -> NamingArguments:
        """The arguments that make an equal naming, as the key of a cache."""
        return None if self.names is None else tuple(self.names), self.count, self.numbers

    def host_in_line(self, text: str, line: int) -> int:
        """Return the id of an existing host that a line of a data file names. Raises InputError."""
        try:
            host = self.host(text)
        except HostError as error:
            raise InputError(f"host {error.found} in line {line}", error.hint) from None
        if host >= self.count:
            raise InputError(f"host {show(text)} in line {line}", f"expected an id from 0 to {self.count - 1}")
        return host

    def table_host(self, key: str) -> int:
        """Return the id for a heading [hosts.KEY], in which digits count as a number. Raises HostError."""
        if self.names is None and not _is_number(key):
            raise HostError(f"{show(key)}, which is not a host", "give an id, or set position = [x, y] to add a host")
        return self.host(int(key) if _is_plain_id(key) and (self.has_numeric_names or key not in self._ids) else key)

    def describe(self, host: int) -> str:
        """Return a phrase such as `host 1 ("ann")`."""
        name = self.names[host] if self.names is not None and 0 <= host < self.count else str(host)
        return f"host {host}" if name == str(host) else f'host {host} ("{name}")'

    def describe_all(self, hosts: Sequence[int]) -> str:
        """Return a phrase such as `hosts 0, 1 ("ann") and 4 more`."""
        shown = ", ".join(self.describe(host).removeprefix("host ") for host in hosts[:MAX_LISTED])
        more = f" and {len(hosts) - MAX_LISTED:,} more" if len(hosts) > MAX_LISTED else ""
        return f"host{'s' if len(hosts) != 1 else ''} {shown}{more}"

    @property
    def is_ambiguous(self) -> bool:
        """Whether an id could be mistaken for another host's name, or for a number in it."""
        return self.has_numeric_names or bool(self._conflicts)

    def example(self) -> str:
        """Return an example of a name with a number other than its host's id."""
        number = next((name for name, host in self._ids.items() if _is_number(name) and name != str(host)), None)
        if number is None:
            number = (self.names or [])[next(iter(self._conflicts.values()))]
        return f'host "{number}" has the id {self._ids[number]}'

    @cached_property
    def _conflicts(self) -> dict[int, int]:
        """For each ambiguous id, the other host with that number in its name: 1 maps to pi1 if host 1 is pi2."""
        conflicts: dict[int, int] = {}
        for numbers in _numberings(self.names or ()):
            backwards = reversed(list(enumerate(numbers)))
            conflicts = {
                n: host for host, n in backwards if n is not None and n < self.count and numbers[n] != n
            } | conflicts
        return conflicts

    def _require_unambiguous(self, host: int, hint: str = "") -> int:
        """Return the id, unless another host has that number in its name. Raises HostError."""
        if (other := self._conflicts.get(host)) is None:
            return host
        names = self.names or []
        raise HostError(
            f'{host}, which is the id of host "{names[host]}" and the number in the name of host "{names[other]}"',
            f'use "{names[other]}" or "{names[host]}", whichever is meant{hint}',
        )

    def _by_text(self, text: str) -> int:
        if (host := self._ids.get(_composed(text))) is not None:
            return host
        if _is_plain_id(text) and not self.has_numeric_names and self.numbers != "names":
            return self._require_unambiguous(int(text))
        if self.names is None:
            raise HostError(f"{show(text)}, which is not a host", "give an id, the hosts have no names")
        near = difflib.get_close_matches(text, self.names[:MAX_SEARCHED], 1, 0.55) if len(text) <= 64 else []
        hint = f'did you mean "{near[0]}"?' if near else f"known: {abbreviate(self.names, MAX_LISTED)}"
        raise HostError(f"{show(text)}, which is not a host", hint)

    def _ambiguity_hint(self, value: int) -> str:
        """Return the ways to disambiguate a number."""
        options = [f'"{value}" in quotes for the host with that name'] if str(value) in self._ids else []
        if self.names is not None and 0 <= value < self.count:
            options.append(f'"{self.names[value]}" for the one with that id')
        return "use " + " or ".join([*options, 'hosts.numbers = "names" or "ids" for all numbers'])


def _numberings(names: Sequence[str]) -> Iterator[list[int | None]]:
    """Yield each numbering that the names suggest: by the last number that varies, or by any that is unique."""
    parsed = [list(map(int, _NUMBER.findall(name))) for name in names]
    while _share_last_number(parsed):  # pi1.lan24, pi2.lan24
        parsed = [numbers[:-1] for numbers in parsed]
    yield _numbers_at(-1, parsed)

    numbered = [numbers for numbers in parsed if numbers]
    for index, column in enumerate(zip(*numbered)):
        is_unique = len(set(column)) == len(numbered)
        if is_unique:
            yield _numbers_at(index, parsed)


def _share_last_number(parsed: list[list[int]]) -> bool:
    """Return whether several names have numbers, and the last number is the same in all of those."""
    last = [numbers[-1] for numbers in parsed if numbers]
    return len(last) > 1 and len(set(last)) == 1


def _numbers_at(index: int, parsed: list[list[int]]) -> list[int | None]:
    """Return each name's number at this index, or None for a name without numbers."""
    return [numbers[index] if numbers else None for numbers in parsed]


def _composed(name: str) -> str:
    return unicodedata.normalize("NFC", name)  # macOS stores the accents of a file's name apart


def _is_number(text: str) -> bool:
    return text.isascii() and text.isdecimal()


def _is_plain_id(text: str) -> bool:
    """Return whether the text is a number without leading zeros."""
    return _is_number(text) and (text == "0" or text[0] != "0") and len(text) < 10
