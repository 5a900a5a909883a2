"""The results that claims, charts and tables read, by setting.

A *setting* is the parameters of a simulator without the seed. Its key "seeds" is the number of runs, by default 30.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable

import numpy as np

from roamcast.experiments.studies.engine import Params, Result
from roamcast.extensions.papers.experiments.points import Point, Sample, mean

SEEDS = 30  # The number of runs behind each point of cugola-frey-murphy-picco-dynamic-topology, and our maximum.

type Quantity = Callable[[Result], float]
type Series = Callable[[Result], Iterable[tuple[float, float]]]  # returns a run's (x, y) pairs


class Runs:
    """Reduces runs to samples.

    `read` returns the result of a run, or None if there is none. `seed_key` names the simulator's seed parameter, and
    `seeds` overrides the number of runs of every setting.
    """

    def __init__(self, read: Callable[[Params], Result | None], seed_key: str, seeds: int | None = None) -> None:
        self._read = read
        self._seed_key = seed_key
        self._seeds = seeds

    def sample(self, quantity: Quantity, setting: Params) -> Sample:
        """Return the quantity by seed. All samples are padded with NaN to one length, so that any two can be paired."""
        values = np.full(self._seeds or SEEDS, math.nan)
        for index, result in enumerate(self._results(setting)):
            if result is not None:
                values[index] = quantity(result)
        return values

    def curve(self, series: Series, setting: Params) -> dict[float, Point]:
        """Return the mean at each x, over the runs that have a value there."""
        values: dict[float, list[float]] = defaultdict(list)
        for result in filter(None, self._results(setting)):
            for x, y in series(result):
                values[x].append(y)
        return {x: mean(values[x]) for x in sorted(values)}

    def _results(self, setting: Params) -> list[Result | None]:
        params = {key: value for key, value in setting.items() if key != "seeds"}
        count = self._seeds or setting.get("seeds", SEEDS)
        return [self._read(params | {self._seed_key: seed}) for seed in range(1, count + 1)]
