"""The order of the stages of one run's analysis, and their division among tasks.

    step                         a task for each         and beside those
    1. parse the records         split of the files
    2. index the network         run
    3. read the signals          split of the captures
    4. evaluate the events       bucket of events        the network's history, by table, by time and by file
    5. account for the waits     bucket of flows
    6. describe the disruptions  period                  the sums of waits and of pairs; `outcomes` again, by file
    7. compute the metrics       run

The same plan runs in one process (tasks.py) and on Spark (spark/distributed.py).
"""

import math
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, NamedTuple

import pandas as pd
import pyarrow as pa

from roamcast import mobility
from roamcast.analysis.captures import signal
from roamcast.analysis.delivery.event import EVENT_FIELDS
from roamcast.analysis.delivery.outcomes import EventTotals
from roamcast.analysis.disruptions import account
from roamcast.analysis.disruptions.episodes import Episode
from roamcast.analysis.io import ingest, splits
from roamcast.analysis.io.run import Run
from roamcast.analysis.io.warehouse import RunTables
from roamcast.analysis.metrics import aggregate
from roamcast.analysis.metrics.result import RunResult
from roamcast.analysis.metrics.window import SUMMED_KINDS, WindowSums
from roamcast.analysis.network import uptime
from roamcast.analysis.pipeline import stages
from roamcast.analysis.pipeline.tasks import Shared, Shuffle, Tasks
from roamcast.analysis.quality.run_files import check_files
from roamcast.diagnostics import Diagnostic

MAX_PERIODS = 8  # into which the history is divided; the task of each must first replay all that came before


class Sizes(NamedTuple):
    """How much one task takes."""

    partition_bytes: int = splits.PARTITION_BYTES  # of the files of records
    bucket_records: int = stages.BUCKET_RECORDS  # that name an event
    bucket_pairs: int = 1_000_000  # at most; fewer if processors would stay idle


class _Bucket(NamedTuple):
    """The result of a bucket of events."""

    number: int
    pairs: int
    least_delay: float  # s; see `waits.least_delay`
    totals: Shared[EventTotals]
    counts: Shared[dict[str, pa.Table]]


class _History(NamedTuple):
    """The episodes, and the parts of `stages.Background`."""

    episodes: Shared[list[Episode]]
    breaks: Shared[list[float]]  # s; the start of each episode, which is all that their ids depend on
    order: Shared[Any]
    shapes: Sequence[Shared[Any]]
    sums: Sequence[WindowSums]
    energy: pd.DataFrame
    file_problems: list[Diagnostic]


class _Flows(NamedTuple):
    """The result of a bucket of flows."""

    waits: Shared[account.CutWaits]
    decisions: Shared[account.Decisions]


def execute[Value](
    tasks: Tasks, run: Run, tables: RunTables, finish: Callable[[RunResult], Value], sizes: Sizes = Sizes()
) -> Value:
    """Write a run's tables, and return what `finish` makes of the result in the last task. Raises OSError."""
    network, run, bucket_count = _index_network(tasks, run, tables, sizes)
    signals = write_signals(tasks, run, lambda: network.get().movement, tables)
    buckets, history = _evaluate_events(tasks, network, bucket_count, tables)
    flows = _account_for_waits(tasks, network, history.episodes, buckets, tables, sizes)
    breakdown, waits, periods = _describe_disruptions(tasks, run, network, history, buckets, flows, tables)

    def compute_metrics() -> Value:
        totals = EventTotals.merge(bucket.totals.get() for bucket in buckets)
        shapes = [shape.get() for shape in history.shapes]
        whole = stages.Background(history.order.get(), shapes, history.sums, history.energy, history.file_problems)
        described = [period.get() for period in periods]
        result = stages.build_result(
            network.get(), whole, totals, breakdown.get(), waits.get(), described, signals, tables
        )
        return finish(result)

    [value] = tasks.run("compute the metrics", [compute_metrics])
    return value


def _index_network(tasks: Tasks, run: Run, tables: RunTables, sizes: Sizes) -> tuple[Shared[stages.Network], Run, int]:
    """Return the network, the run with its end known, and the number of buckets for its events."""
    store = tasks.store
    partitions = splits.partition_files(run.logs, sizes.partition_bytes, upgrade=run.upgrade)
    max_gap = uptime.max_report_gap(run)

    def parse(part: int) -> Shared[ingest.Summaries]:
        return store.share(ingest.parse_splits(partitions[part], tables, part, max_gap))

    def index() -> tuple[Shared[stages.Network], Run, int]:
        records = ingest.merge_partitions(partitions, [summary.get() for summary in parsed], tables, max_gap)
        network = stages.build_network(run, records)
        return store.share(network, is_common=True), network.run, stages.count_buckets(records, sizes.bucket_records)

    parsed = tasks.run("parse the records", [partial(parse, part) for part in range(len(partitions))])
    [indexed] = tasks.run("index the network", [index])
    return indexed


def write_signals(
    tasks: Tasks, run: Run, get_movement: Callable[[], mobility.Movement | None], tables: RunTables
) -> signal.SignalResult:
    """Write the table `signals`. Raises OSError."""
    captures = signal.find_splits(run)
    calls = [partial(signal.stage_split, split, tables, part) for part, split in enumerate(captures)]
    staged = tasks.run("read the signals", calls)
    known = signal.known_senders(captures, staged)

    def write(part: int) -> signal.WrittenSplit:
        return signal.write_split(run, get_movement(), int(captures[part].capture), known[part], tables, part)

    written = tasks.run("write the signals", [partial(write, part) for part in range(len(captures))])
    return signal.summarize(run, captures, staged, written)


def _evaluate_events(
    tasks: Tasks, network: Shared[stages.Network], bucket_count: int, tables: RunTables
) -> tuple[list[_Bucket], _History]:
    store = tasks.store
    files = [(kind, path) for kind in EVENT_FIELDS for path in tables.files(kind)]
    periods = min(tasks.parallelism, MAX_PERIODS)

    def divide(file: int) -> Iterator[tuple[int, tuple[str, pa.Table]]]:
        kind, path = files[file]
        for bucket, records in stages.bucket_records(kind, path, bucket_count):
            yield bucket, (kind, records)

    def evaluate(bucket: int, records: list[tuple[str, pa.Table]]) -> _Bucket:
        result = stages.evaluate_bucket(network.get(), bucket, records, tables)
        return _Bucket(bucket, result.pairs, result.least_delay, store.share(result.totals), store.share(result.counts))

    def replay() -> tuple[Shared[list[Episode]], Shared[list[float]]]:
        episodes = stages.find_episodes(network.get())
        return store.share(episodes), store.share([episode.broke for episode in episodes])

    whole = [
        replay,
        lambda: store.share(stages.check_order(network.get().run, tables)),
        lambda: stages.write_energy(network.get(), tables),
        lambda: check_files(network.get().run),
        lambda: stages.write_intervals(network.get(), tables),
        lambda: stages.write_positions(network.get(), tables),
    ]

    def sample_shape(period: int) -> Shared[Any]:
        return store.share(stages.sample_shape(network.get(), period, periods))

    def sum_file(kind: str, file: int) -> WindowSums:
        return stages.sum_window(network.get().run, tables, kind, file)

    by_time = [partial(sample_shape, period) for period in range(periods)]
    by_file = [partial(sum_file, kind, file) for kind in SUMMED_KINDS for file in range(len(tables.files(kind)))]
    shuffle = Shuffle(len(files), divide, bucket_count, evaluate)
    buckets, beside = tasks.shuffle("evaluate the events", shuffle, [*whole, *by_time, *by_file])
    (episodes, breaks), order, energy, file_problems, _, _, *rest = beside
    buckets = buckets or tasks.run("write empty tables", [partial(evaluate, 0, [])])
    return buckets, _History(episodes, breaks, order, rest[:periods], rest[periods:], energy, file_problems)


def _account_for_waits(
    tasks: Tasks,
    network: Shared[stages.Network],
    episodes: Shared[list[Episode]],
    buckets: Sequence[_Bucket],
    tables: RunTables,
    sizes: Sizes,
) -> list[_Flows]:
    store = tasks.store
    least_delay = min(bucket.least_delay for bucket in buckets)
    # Each bucket of flows replays all contacts, so there are no more than memory and the processors call for.
    needed = math.ceil(sum(bucket.pairs for bucket in buckets) / sizes.bucket_pairs)
    count = max(needed, min(tasks.parallelism, len(buckets)))

    def divide(index: int) -> Iterator[tuple[int, pa.Table]]:
        return stages.bucket_pairs(tables, buckets[index].number, count)

    def cut(_: int, pairs: list[pa.Table]) -> _Flows:
        sequels = EventTotals.merge(bucket.totals.get() for bucket in buckets).sequels
        waits = stages.cut_waits(network.get(), episodes.get(), pa.concat_tables(pairs), sequels, least_delay, tables)
        return _Flows(store.share(waits), store.share(account.decisions(waits)))

    flows, _ = tasks.shuffle("account for the waits", Shuffle(len(buckets), divide, count, cut))
    return flows


def _describe_disruptions(
    tasks: Tasks,
    run: Run,
    network: Shared[stages.Network],
    history: _History,
    buckets: Sequence[_Bucket],
    flows: Sequence[_Flows],
    tables: RunTables,
) -> tuple[Shared[aggregate.Breakdown], Shared[stages.WaitSums], list[Shared[stages.Period]]]:
    store = tasks.store
    periods = min(tasks.parallelism, MAX_PERIODS)

    def break_down() -> Shared[aggregate.Breakdown]:
        return store.share(aggregate.merge_counts([bucket.counts.get() for bucket in buckets], run.window, run.grace))

    def sum_waits() -> Shared[stages.WaitSums]:
        cut = [bucket.waits.get() for bucket in flows]
        return store.share(stages.sum_waits(network.get(), history.breaks.get(), cut, tables))

    def describe(period: int) -> Shared[stages.Period]:
        cut = [bucket.waits.get() for bucket in flows]
        return store.share(stages.describe_period(network.get(), history.episodes.get(), cut, tables, period, periods))

    def complete_outcomes(part: int) -> None:
        account.complete_outcomes([bucket.decisions.get() for bucket in flows], history.breaks.get(), tables, part)

    by_time = [partial(describe, period) for period in range(periods)]
    by_file = [partial(complete_outcomes, bucket.number) for bucket in buckets]
    calls: list[Callable[[], Any]] = [break_down, sum_waits, *by_time, *by_file]
    breakdown, waits, *rest = tasks.run("describe the disruptions", calls)
    return breakdown, waits, rest[:periods]
