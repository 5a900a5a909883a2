"""A bitmap index that matches many filters on the same attributes at once. Each filter is one bit (its *slot*).

Chan and Ioannidis, "Bitmap index design and evaluation", SIGMOD 1998. Each column (attribute, type and operator)
returns the filters that a value violates, and the remaining filters match. The cost of an event grows with the number
of columns, and hardly with the number of filters.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Hashable, Iterable, Iterator
from typing import Any

from roamcast.node.filters.language import ORDERINGS, Attributes, Constraint, Filter, Value, type_of

BLOCK_SIZE = 16384  # filters; the memory per filter grows with it
CHUNK_SIZE = 64  # bounds; trades matching time against memory
MAX_SPARSE = 8  # slots per value up to which a tuple is smaller than a bitmap
FEW_MATCHES = 8  # up to this, `_low_bits` is faster than `_bits`
MAX_HOP_BITMAPS = 64  # a block with more hops keeps no bitmap per hop

type Hops = dict[Hashable, None]
type _Key = tuple[str, str | None, str]  # of a column: attribute, type, operator


class Entry:
    """A filter in the index."""

    __slots__ = ("access", "block", "filter", "hops", "residual", "slot")

    def __init__(self, filter: Filter, access: Constraint | None) -> None:
        self.filter = filter
        self.hops: Hops = {}
        self.access = access  # the access predicate (index.py), if any
        self.residual = [constraint for constraint in filter.constraints if constraint is not access]
        self.block: Block | None = None  # None while the filter is matched by itself
        self.slot = 0


_FREE_SLOT = Entry(Filter(), None)


class Block:
    """Entries whose residual constraints are on the same attributes."""

    __slots__ = ("_all", "_checks", "_entries", "_free", "_hops", "_columns", "_tests")

    def __init__(self) -> None:
        self._all = 0
        self._entries: list[Entry] = []  # by slot
        self._free: list[int] = []
        self._columns: dict[_Key, _Column] = {}
        self._tests: list[tuple[str, str | None, _Column]] = []  # the columns, with attribute and type
        self._checks: dict[int, list[Constraint]] = {}  # by slot, the constraints whose column was taken
        self._hops: dict[Hashable, int] | None = {}  # each hop's slots

    def __len__(self) -> int:
        return len(self._entries) - len(self._free)

    def entries(self) -> list[Entry]:
        return [entry for entry in self._entries if entry is not _FREE_SLOT]

    def add(self, entry: Entry) -> None:
        if self._free:
            slot = self._free.pop()
            self._entries[slot] = entry
        else:
            slot = len(self._entries)
            self._entries.append(entry)
        entry.block = self
        entry.slot = slot
        self._all |= 1 << slot
        for key, constraint in self._split(entry):
            if key is None:
                self._checks.setdefault(slot, []).append(constraint)
                continue
            column = self._columns.get(key)
            if column is None:
                column = self._columns[key] = _COLUMN_TYPES[constraint.op](constraint.op)
                self._tests.append((*key[:2], column))
            column.add(constraint, slot)
        for hop in entry.hops:
            self.add_hop(entry, hop)

    def remove(self, entry: Entry) -> None:
        slot = entry.slot
        for hop in entry.hops:
            self.remove_hop(entry, hop)
        for key, constraint in self._split(entry):
            if key is not None:
                column = self._columns[key]
                column.remove(constraint, slot)
                if not column.all:
                    del self._columns[key]
                    self._tests = [(*key[:2], column) for key, column in self._columns.items()]
        self._checks.pop(slot, None)
        self._all ^= 1 << slot
        self._entries[slot] = _FREE_SLOT
        entry.block = None
        self._free.append(slot)

    def add_hop(self, entry: Entry, hop: Hashable) -> None:
        if self._hops is not None:
            self._hops[hop] = self._hops.get(hop, 0) | 1 << entry.slot
            if len(self._hops) > MAX_HOP_BITMAPS:
                self._hops = None

    def remove_hop(self, entry: Entry, hop: Hashable) -> None:
        if self._hops is not None:
            self._hops[hop] ^= 1 << entry.slot
            if not self._hops[hop]:
                del self._hops[hop]

    def match(self, attributes: Attributes, hops: set[Hashable]) -> None:
        """Add the hops of the matching entries to `hops`. The event must have all of the block's attributes."""
        matching = self._all
        for name, value_type, column in self._tests:
            value = attributes[name]
            if value_type is None or value_type == type_of(value):
                matching ^= matching & column.violated(value)
            else:
                matching ^= matching & column.all
            if not matching:
                return
        if self._checks:
            matching = self._checked(matching, attributes)
        count = matching.bit_count()
        if self._hops is not None and len(self._hops) <= count:
            for hop, slots in self._hops.items():
                if matching & slots:
                    hops.add(hop)
        elif count <= FEW_MATCHES:
            for slot in _low_bits(matching):
                hops.update(self._entries[slot].hops)
        else:
            for slot in _bits(matching):
                hops.update(self._entries[slot].hops)

    def _checked(self, matching: int, attributes: Attributes) -> int:
        """Return the slots that also satisfy their unindexed constraints."""
        for slot, constraints in self._checks.items():
            if matching >> slot & 1 and not all(constraint.matches(attributes) for constraint in constraints):
                matching ^= 1 << slot
        return matching

    def _split(self, entry: Entry) -> Iterator[tuple[_Key | None, Constraint]]:
        """Yield each constraint except `exists` with its column's key, or with None if the column is taken."""
        taken = set()
        for constraint in entry.residual:
            if constraint.op != "exists":
                key = _column_key(constraint)
                yield (None if key in taken else key), constraint
                taken.add(key)


def _low_bits(bits: int) -> Iterator[int]:
    """Yield the positions of the set bits. Fastest for few bits."""
    while bits:
        slot = (bits & -bits).bit_length() - 1
        yield slot
        bits ^= 1 << slot


def _bits(bits: int) -> Iterator[int]:
    """Yield the positions of the set bits. Fastest for many bits."""
    digits = bin(bits)
    last = len(digits) - 1
    offset = digits.rfind("1")
    while offset > 0:
        yield last - offset
        offset = digits.rfind("1", 0, offset)


# ---- columns


def _column_key(constraint: Constraint) -> _Key:
    """Return attribute, type and operator. Equalities of all types share a column, because `in` may mix types."""
    if constraint.op in ("=", "in"):
        return constraint.name, None, "="
    return constraint.name, type_of(constraint.values[0]), constraint.op


class _Column:
    """The constraints with one attribute, type and operator; at most one per slot."""

    __slots__ = ("all",)

    def __init__(self) -> None:
        self.all = 0

    def add(self, constraint: Constraint, slot: int) -> None:
        raise NotImplementedError

    def remove(self, constraint: Constraint, slot: int) -> None:
        raise NotImplementedError

    def violated(self, value: Value) -> int:
        """Return the slots whose constraint rejects this value, which has the column's type."""
        raise NotImplementedError


class _Bounds(_Column):
    """The bounds of an ordering operator, sorted and in chunks, with lazily computed cumulative bitmaps."""

    __slots__ = ("_below", "_bits", "_bounds", "_ends", "_find", "_slots", "_upward")

    def __init__(self, op: str) -> None:
        super().__init__()
        self._upward = op in (">", ">=")  # satisfied by values above the bound
        self._find = bisect_left if op in (">", "<=") else bisect_right
        self._bounds: list[list[Any]] = []  # per chunk
        self._slots: list[list[int]] = []  # parallel to `_bounds`
        self._ends: list[Any] = []  # each chunk's highest bound
        self._bits: list[int] = []  # each chunk's slots
        self._below: list[int] = [0]  # the slots of all earlier chunks; a change truncates the list

    def add(self, constraint: Constraint, slot: int) -> None:
        bound = constraint.values[0]
        self.all |= 1 << slot
        if not self._ends:
            self._insert_chunk(0, [bound], [slot])
            return
        chunk = min(bisect_left(self._ends, bound), len(self._ends) - 1)
        bounds = self._bounds[chunk]
        slots = self._slots[chunk]
        index = bisect_right(bounds, bound)
        bounds.insert(index, bound)
        slots.insert(index, slot)
        self._ends[chunk] = bounds[-1]
        self._bits[chunk] |= 1 << slot
        del self._below[chunk + 1 :]
        if len(bounds) > CHUNK_SIZE:
            half = len(bounds) // 2
            self._pop_chunk(chunk)
            self._insert_chunk(chunk, bounds[half:], slots[half:])
            self._insert_chunk(chunk, bounds[:half], slots[:half])

    def remove(self, constraint: Constraint, slot: int) -> None:
        chunk = bisect_left(self._ends, constraint.values[0])
        while not self._bits[chunk] >> slot & 1:  # equal bounds can span several chunks
            chunk += 1
        bounds = self._bounds[chunk]
        slots = self._slots[chunk]
        index = slots.index(slot)
        del bounds[index], slots[index]
        self._ends[chunk] = bounds[-1] if bounds else self._ends[chunk]
        self._bits[chunk] ^= 1 << slot
        self.all ^= 1 << slot
        del self._below[chunk + 1 :]
        if not bounds:
            self._pop_chunk(chunk)
        elif len(bounds) <= CHUNK_SIZE // 4:
            self._join(max(chunk - 1, 0))
            self._join(min(chunk, len(self._ends) - 1))

    def _join(self, chunk: int) -> None:
        """Merge a chunk with the next if both are small."""
        if sum(map(len, self._bounds[chunk : chunk + 2])) <= CHUNK_SIZE // 2 and chunk + 1 < len(self._ends):
            bounds, slots = self._pop_chunk(chunk)
            upper, upper_slots = self._pop_chunk(chunk)
            self._insert_chunk(chunk, bounds + upper, slots + upper_slots)

    def _insert_chunk(self, chunk: int, bounds: list[Any], slots: list[int]) -> None:
        bits = 0
        for slot in slots:
            bits |= 1 << slot
        self._bounds.insert(chunk, bounds)
        self._slots.insert(chunk, slots)
        self._ends.insert(chunk, bounds[-1])
        self._bits.insert(chunk, bits)
        del self._below[chunk + 1 :]

    def _pop_chunk(self, chunk: int) -> tuple[list[Any], list[int]]:
        del self._ends[chunk], self._bits[chunk], self._below[chunk + 1 :]
        return self._bounds.pop(chunk), self._slots.pop(chunk)

    def violated(self, value: Value) -> int:
        if value != value:  # NaN
            return self.all
        chunk = self._find(self._ends, value)
        lower = self._up_to(chunk)
        if chunk < len(self._ends):
            slots = self._slots[chunk]
            index = self._find(self._bounds[chunk], value)
            if 2 * index <= len(slots):
                for slot in slots[:index]:
                    lower |= 1 << slot
            else:
                lower |= self._bits[chunk]
                for slot in slots[index:]:
                    lower ^= 1 << slot
        return self.all ^ lower if self._upward else lower

    def _up_to(self, chunk: int) -> int:
        below = self._below
        while len(below) <= chunk:
            below.append(below[-1] | self._bits[len(below) - 1])
        return below[chunk]


# Dictionary keys for booleans. Python treats True as 1, but filters do not.
_BOOLEANS = {True: (True,), False: (False,)}


def key_of(value: Value) -> Hashable:
    """Return a dictionary key for a value that keeps booleans apart from numbers."""
    return _BOOLEANS[value] if type(value) is bool else value


class _Values(_Column):
    """Slots by the values of their constraints: a tuple for few slots, a bitmap for many."""

    __slots__ = ("_slots",)

    def __init__(self, op: str) -> None:
        super().__init__()
        self._slots: dict[Hashable, tuple[int, ...] | int] = {}

    def add(self, constraint: Constraint, slot: int) -> None:
        self.all |= 1 << slot
        for value in constraint.values:
            key = key_of(value)
            slots = self._slots.get(key, ())
            if type(slots) is tuple and len(slots) < MAX_SPARSE:
                self._slots[key] = (*slots, slot)
            else:
                self._slots[key] = self.slots_with(key) | 1 << slot

    def remove(self, constraint: Constraint, slot: int) -> None:
        self.all ^= 1 << slot
        for value in constraint.values:
            key = key_of(value)
            bits = self.slots_with(key) ^ 1 << slot
            if not bits:
                del self._slots[key]
            else:
                self._slots[key] = bits if bits.bit_count() > MAX_SPARSE // 2 else tuple(_low_bits(bits))

    def slots_with(self, key: Hashable) -> int:
        slots = self._slots.get(key, 0)
        if isinstance(slots, int):
            return slots
        bits = 0
        for slot in slots:
            bits |= 1 << slot
        return bits


class _Equal(_Values):
    __slots__ = ()

    def violated(self, value: Value) -> int:
        return self.all ^ self.slots_with(key_of(value))


class _Unequal(_Values):
    __slots__ = ()

    def violated(self, value: Value) -> int:
        return self.slots_with(key_of(value))


class _Patterns(_Values):
    """`prefix`, `suffix` or `contains`: looks up a value's substrings of each pattern length."""

    __slots__ = ("_lengths", "_op")

    def __init__(self, op: str) -> None:
        super().__init__(op)
        self._op = op
        self._lengths: dict[int, int] = {}  # pattern length -> number of slots

    def add(self, constraint: Constraint, slot: int) -> None:
        super().add(constraint, slot)
        length = _length(constraint)
        self._lengths[length] = self._lengths.get(length, 0) + 1

    def remove(self, constraint: Constraint, slot: int) -> None:
        super().remove(constraint, slot)
        length = _length(constraint)
        self._lengths[length] -= 1
        if not self._lengths[length]:
            del self._lengths[length]

    def violated(self, value: Any) -> int:  # str or bytes, like the patterns
        size = len(value)
        lengths = [length for length in self._lengths if length <= size]
        if self._op == "prefix":
            substrings: Iterable[Hashable] = [value[:length] for length in lengths]
        elif self._op == "suffix":
            substrings = [value[size - length :] for length in lengths]
        elif sum(size - length + 1 for length in lengths) < len(self._slots):
            substrings = {value[offset : offset + length] for length in lengths for offset in range(size - length + 1)}
        else:
            substrings = [pattern for pattern in self._slots if pattern in value]
        found = 0
        for substring in substrings:
            if substring in self._slots:
                found |= self.slots_with(substring)
        return self.all ^ found


def _length(constraint: Constraint) -> int:
    pattern: Any = constraint.values[0]  # text or bytes
    return len(pattern)


_COLUMN_TYPES: dict[str, Callable[[str], _Column]] = {
    "=": _Equal,
    "in": _Equal,
    "!=": _Unequal,
    **dict.fromkeys(ORDERINGS, _Bounds),
    **dict.fromkeys(("prefix", "suffix", "contains"), _Patterns),
}
