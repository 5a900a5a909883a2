"""What the plan of an analysis asks of whoever executes it, and its execution in the current process."""

from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, Protocol


class Shared[Value](Protocol):
    """A large value that passes from one task to later ones, and not through the driver."""

    def get(self) -> Value:
        """Return the value. Raises OSError."""


class Store(Protocol):
    """Makes values `Shared`. Tasks can take it with them."""

    def share[Value](self, value: Value, *, is_common: bool = False) -> Shared[Value]:
        """Return a handle. A worker keeps a value that `is_common` for its next tasks. Raises OSError."""


@dataclass(frozen=True)
class Shuffle[Item, Result]:
    """Tasks that each get the items of one bucket, in the order of the inputs."""

    inputs: int
    divide: Callable[[int], Iterable[tuple[int, Item]]]  # yields the items of an input, each with its bucket
    buckets: int
    reduce: Callable[[int, list[Item]], Result]  # is not called for an empty bucket


class Tasks(Protocol):
    """Executes the steps of a plan. The tasks of one step may run at once, and their results must be small."""

    store: Store
    parallelism: int

    def run[Result](self, step: str, calls: Sequence[Callable[[], Result]]) -> list[Result]:
        """Return the result of each call. `step` says what they do, as in "parse the records"."""

    def shuffle[Item, Result](
        self, step: str, shuffle: Shuffle[Item, Result], beside: Sequence[Callable[[], Any]] = ()
    ) -> tuple[list[Result], list[Any]]:
        """Return the results in the order of the buckets, and those of the calls that run `beside` them."""


class _Value[Value](NamedTuple):
    value: Value

    def get(self) -> Value:
        return self.value


class _Memory:
    def share[Value](self, value: Value, *, is_common: bool = False) -> Shared[Value]:
        return _Value(value)


class InProcess:
    """`Tasks` that run one after the other."""

    store: Store = _Memory()
    parallelism = 1

    def run[Result](self, step: str, calls: Sequence[Callable[[], Result]]) -> list[Result]:
        return [call() for call in calls]

    def shuffle[Item, Result](
        self, step: str, shuffle: Shuffle[Item, Result], beside: Sequence[Callable[[], Any]] = ()
    ) -> tuple[list[Result], list[Any]]:
        buckets = defaultdict(list)
        for index in range(shuffle.inputs):
            for bucket, item in shuffle.divide(index):
                buckets[bucket].append(item)
        results = [shuffle.reduce(bucket, buckets.pop(bucket)) for bucket in sorted(buckets)]
        return results, self.run(step, beside)
