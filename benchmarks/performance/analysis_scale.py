"""The analysis of a large run and of many runs, each beside its floor.

Run by name: python -m benchmarks.performance.analysis_scale MEASUREMENT FOLDER [--write]

    tasks RUN ...    the stages' CPU time, and the share that no number of processors can divide
    analyse RUN      `roamcast analyse` beside orjson, and the memory of the largest process
    cluster RUN      whether a standalone master with two workers writes the same tables as one process
    query WAREHOUSE  a first grouped query beside bare Spark on the same files

    repeat RUN COUNT OUT     makes a long run of a simulated one, with a restart of all hosts between the copies
    multiply RUN COUNT OUT   makes a warehouse with this many copies of a run's marker and outcomes
"""

import argparse
import gzip
import inspect
import io
import json
import os
import re
import shutil
import statistics
import tempfile
import threading
import time
import tomllib
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, redirect_stdout, suppress
from dataclasses import replace
from functools import partial
from itertools import batched
from pathlib import Path

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq
import tomli_w

from benchmarks import measured
from benchmarks.performance.commands import PAGE, command_environment
from benchmarks.performance.floors import FLOORS, LIGHT_JAVA, python
from benchmarks.processes import measure
from roamcast.analysis.api import write_overview
from roamcast.analysis.io import compaction
from roamcast.analysis.io.run import read
from roamcast.analysis.io.schema import RUN_TABLES, TABLES
from roamcast.analysis.io.warehouse import BATCH_ROWS, COMMITS, RunTables, Warehouse
from roamcast.analysis.pipeline import driver, stage_plan
from roamcast.analysis.pipeline.tasks import InProcess
from roamcast.analysis.spark.distributed import StagingStore, analyse_large_run
from roamcast.analysis.spark.session import get_session
from roamcast.mobility.io.trace import MOVEMENTS
from roamcast.util.garbage_collection import collect_rarely
from tests.analysis.support import servers

QUERY = "SELECT setting, avg(latency), count(*) FROM outcomes JOIN runs USING (run_id) GROUP BY setting"
PAUSE = 10.0  # s between the copies of a repeated run
# The parts of a record that differ between the copies: times, epochs, and the tokens of links.
_VARYING = re.compile(
    r'(?<=[{,]")(?:(t|published|start|end)":([\d.e+-]+)|(epoch)":(\d+))'
    r'|(?<=")(\d+\.)(\d+)(?=\.\d+")|(?<=\d\.)([0-9a-f]{8})(?=")'
)


class TimedTasks(InProcess):
    """Runs the tasks as a cluster would divide them, and notes the CPU seconds of each."""

    parallelism = 8

    def __init__(self, staging: Path) -> None:
        self.store = StagingStore(staging)
        self.divided: defaultdict[str, list[float]] = defaultdict(list)  # by step; these tasks multiply with the input
        self.single: defaultdict[str, list[float]] = defaultdict(list)

    def run(self, step, calls):
        """A `partial` is the task for one period or file."""
        return [_timed((self.divided if isinstance(call, partial) else self.single)[step], call) for call in calls]

    def shuffle(self, step, shuffle, beside=()):
        divide = partial(_timed, self.divided[step], lambda index: list(shuffle.divide(index)))
        reduce = partial(_timed, self.divided[step], shuffle.reduce)
        return super().shuffle(step, replace(shuffle, divide=divide, reduce=reduce), beside)


def _timed(seconds: list[float], function: Callable, *arguments: object) -> object:
    start = time.process_time()
    result = function(*arguments)
    seconds.append(time.process_time() - start)
    return result


def tasks(runs: list[Path]) -> None:
    for run in runs:
        print(_describe(run))
        _time_tasks(run)


def _describe(path: Path) -> str:
    run = read(path)
    megabytes = sum(log.stat().st_size for log in run.logs) / 1e6
    captures = "with" if any(path.glob("captures/*")) else "without"
    return f"{len(run.hosts):,} hosts for {run.ended:,.0f} s: {megabytes:.0f} MB of records, {captures} captures"


def _time_tasks(run: Path) -> None:
    import scipy.sparse.csgraph  # noqa: F401  # a worker imports this once for many tasks

    collect_rarely()
    with tempfile.TemporaryDirectory() as folder:
        timed = TimedTasks(Path(folder, "staging"))
        stage_plan.execute(timed, read(run), RunTables(Path(folder), "run"), partial(driver.complete_draft, inputs=""))
    total = serial = 0.0
    for step in dict.fromkeys([*timed.divided, *timed.single]):
        seconds = sum(timed.divided[step]) + sum(timed.single[step])
        longest = max(timed.single[step], default=0.0)
        part = max(timed.divided[step], default=0.0)
        print(f"{seconds:6.1f} s to {step}; {longest:.1f} s cannot be divided, and the longest part has {part:.1f} s")
        total += seconds
        serial += longest
    print(f"{total:6.1f} s in all, of which {serial / total:.1%} cannot be divided")


def analyse(run: Path, rounds: int) -> None:
    print(_describe(run))
    floor = FLOORS["orjson: parse the records"].replace("RUN", str(run))
    with tempfile.TemporaryDirectory() as folder:
        command = ["roamcast", "analyse", run, "--force", "--warehouse", folder, "-q"]
        _compare("`roamcast analyse`", command, "orjson", ["sh", "-c", floor], rounds)


def query(warehouse: Path, rounds: int) -> None:
    pairs = sum(pq.read_metadata(path).num_rows for path in warehouse.glob("outcomes/*.parquet"))
    print(f"{len(Warehouse(warehouse).run_ids()):,} runs with {pairs:,} pairs")
    bare = python(
        "from pyspark.sql import SparkSession",
        "builder = SparkSession.builder.config('spark.ui.enabled', 'false')",
        f"spark = builder.config('spark.driver.extraJavaOptions', '{LIGHT_JAVA}').getOrCreate()",
        "for table in 'runs', 'outcomes':",
        f"    spark.read.parquet('{warehouse}/' + table).createTempView(table)",
        f"spark.sql('{QUERY}').show()",
    )
    _compare("`roamcast sql`", ["roamcast", "sql", warehouse, QUERY], "bare Spark", ["sh", "-c", bare], rounds)


def _compare(name: str, command: list, floor_name: str, floor: list, rounds: int) -> None:
    """Print the medians of the CPU time, and the peak memory of each program. Spark starts anew each time."""
    environment = command_environment() | {"ROAMCAST_SPARK_IDLE": "0", "SPARK_LOCAL_IP": "127.0.0.1"}
    seconds = defaultdict(list)
    for _ in range(rounds):
        for label, words in (name, command), (floor_name, floor):
            with _peak_memory() as peaks:
                seconds[label].append(measure(words, env=environment).cpu)
            memory = ", ".join(f"{program} {megabytes:.0f} MB" for program, megabytes in peaks.items())
            print(f"{label}: {seconds[label][-1]:.1f} s; {memory}", flush=True)
    own, other = map(statistics.median, seconds.values())
    print(f"medians of {rounds}: {own:.1f} s and {other:.1f} s, a ratio of {own / other:.2f}")


@contextmanager
def _peak_memory() -> Iterator[dict[str, float]]:
    """Yield the highest resident MB of any one descendant, by its role. It is complete after the block."""
    peaks: dict[str, float] = {}
    finished = threading.Event()

    def visit(pid: int) -> None:
        process = Path(f"/proc/{pid}")
        with suppress(OSError, TypeError):  # it has ended
            if pid != os.getpid():
                words = (process / "cmdline").read_text()
                role = "Java" if words.split("\0")[0].endswith("java") else "worker" if "daemon" in words else "Python"
                kilobytes = int(re.search(r"VmHWM:\s+(\d+)", (process / "status").read_text())[1])
                peaks[role] = max(peaks.get(role, 0.0), kilobytes * 1024 / 1e6)
            for children in process.glob("task/*/children"):
                for child in children.read_text().split():
                    visit(int(child))

    def watch() -> None:
        while not finished.wait(2.0):  # rarely, because this thread's time is counted too
            visit(os.getpid())

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield peaks
    finally:
        finished.set()
        watcher.join()


def cluster(run: Path) -> None:
    with tempfile.TemporaryDirectory() as name, servers.master(folder := Path(name)) as url:
        local, remote = RunTables(folder / "local", "run"), RunTables(folder / "remote", "run")
        with servers.worker(url, folder), servers.worker(url, folder):
            spark = get_session(master=url)
            analyse_large_run(spark, read(run), remote, progress=print)
            print(f"{spark.sparkContext.defaultParallelism} workers took part")
            spark.stop()
        driver.analyse_run(run, local)
        for table in sorted(TABLES.keys() - set(RUN_TABLES)):
            rows = [sorted(map(str, tables.read(table).to_pylist())) for tables in (local, remote)]
            print(f"{table}: {len(rows[0])} rows, {'the same' if rows[0] == rows[1] else 'DIFFERENT'}")


def repeat(run: Path, count: int, out: Path) -> None:
    manifest = json.loads((run / "manifest.json").read_text())
    duration = manifest["ended"]
    period = duration + PAUSE
    end = period * count - PAUSE
    (out / "nodes").mkdir(parents=True)
    for log in read(run).logs:
        text = log.read_text()
        pause = _shutdown(text, duration) if log.name == "world.jsonl" else ""
        with (out / log.relative_to(run)).open("w") as file:
            file.writelines(_copies(text + pause, range(count - 1), period))
            file.writelines(_copies(text, [count - 1], period))
    scenario = tomllib.loads((run / "scenario.toml").read_text())
    scenario["run"]["duration"] = end
    scenario["run"]["window"][1] += end - duration
    (out / "scenario.toml").write_text(tomli_w.dumps(scenario))
    (out / "manifest.json").write_text(json.dumps(manifest | {"ended": end, "files": {}, "workload": {}}))
    shutil.copy(run / "schema.json", out)
    with gzip.open(run / MOVEMENTS, "rt") as source, gzip.open(out / MOVEMENTS, "wt") as target:
        for line in source:
            waypoints = np.array(line.split(), float).reshape(-1, 3)
            waypoints = waypoints[waypoints[:, 0] <= duration]
            copies = np.concatenate([waypoints + [copy * period, 0, 0] for copy in range(count)])
            print(*copies.ravel(), file=target)


def _copies(text: str, numbers: Iterable[int], period: float) -> Iterator[str]:
    """Yield shifted copies of some records. The text is searched once, and each distinct part is shifted once."""
    matches = list(_VARYING.finditer(text))
    distinct = {match[0]: match for match in matches}
    varying = [match[0] for match in matches]
    template = _VARYING.sub("%s", text.replace("%", "%%"))
    for copy in numbers:
        shifted = {part: _shifted(copy, period, match) for part, match in distinct.items()}
        yield template % tuple(map(shifted.get, varying))


def _shutdown(world: str, t: float) -> str:
    """Return the world's records that end all radio links and crash all hosts."""
    ends = {}
    for line in re.findall(r'.*"kind":"(?:radio_up|radio_down|host_up)".*', world):
        record = json.loads(line)
        if record["kind"] == "host_up":
            ends[record["host"]] = {"kind": "host_down", "host": record["host"], "cause": "crash"}
        else:
            link = {"kind": "radio_down", "from": record["from"], "to": record["to"]}
            ends[record["from"], record["to"]] = link if record["kind"] == "radio_up" else None
    records = ({"t": t, "node": -1} | fields for fields in ends.values() if fields)
    return "".join(json.dumps(record, separators=(",", ":")) + "\n" for record in records)


def _shifted(copy: int, period: float, match: re.Match[str]) -> str:
    name, t, epoch_name, epoch, source, event_epoch, token = match.groups()
    if name:
        return f'{name}":{float(t) + copy * period:.6f}'
    if epoch_name:
        return f'epoch":{int(epoch) + copy}'
    return f"{source}{int(event_epoch) + copy}" if source else f"{int(token, 16) ^ copy:08x}"


def multiply(run: Path, count: int, out: Path) -> None:
    warehouse = Warehouse(out)
    original = warehouse.partition("original")
    with compaction.updating(warehouse):
        driver.analyse_run(run, original, keep_records=False)
    marker, outcomes = original.marker(), original.read("outcomes")
    path = original.sources("outcomes")[0].path
    original.clear()
    for other in set(out.glob("*/merged-*")) - {path}:
        other.unlink()
    runs_per_group = -(-BATCH_ROWS // len(outcomes))
    with compaction.updating(warehouse), pq.ParquetWriter(path, pq.read_schema(path)) as writer:
        for group, numbers in enumerate(batched(range(count), runs_per_group)):
            copies = [warehouse.partition(f"s{number}") for number in numbers]
            writer.write_table(pa.concat_tables(copy.with_run_id(outcomes) for copy in copies).combine_chunks())
            for index, (number, copy) in enumerate(zip(numbers, copies, strict=True)):
                slices = {"outcomes": [[path.name, group, index * len(outcomes), len(outcomes)]]}
                marker["merged"] |= {"runs": count, "slices": slices}
                marker["summary"]["seed"], setting = divmod(number, 10)
                marker["setting"] = f"setting {setting}"
                (out / COMMITS / f"{copy.run_id}.json").write_text(json.dumps(marker))
    write_overview(warehouse)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(required=True)
    for function in tasks, analyse, cluster, query, repeat, multiply:
        command = commands.add_parser(function.__name__)
        command.set_defaults(function=function)
        command.add_argument("--write", action="store_true", help="replace the output on the performance page")
        for name, parameter in inspect.signature(function).parameters.items():
            if name == "rounds":
                command.add_argument("--rounds", type=int, default=3)
            elif name == "runs":
                command.add_argument(name, type=Path, nargs="+")
            else:
                command.add_argument(name, type=parameter.annotation)
    arguments = vars(parser.parse_args())
    function = arguments.pop("function")
    if not arguments.pop("write"):
        function(**arguments)
        return
    stamp = measured.stamp()
    with redirect_stdout(io.StringIO()) as output:
        function(**arguments)
    command = f"benchmarks/performance/analysis_scale.py {function.__name__} --write"
    measured.write(PAGE, command, measured.with_provenance(f"```text\n{output.getvalue()}```\n", stamp))


if __name__ == "__main__":
    main()
