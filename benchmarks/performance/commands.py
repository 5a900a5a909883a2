"""The CPU time of Roamcast's commands and API calls, each beside its floor, on a small and a large input.

Run by name: python -m benchmarks.performance.commands [PATTERN] [--seed N] [--size SIZE] [--write]

Only what needs devices or a kernel, or runs until it is stopped, is left out. The floors of captures need tshark.
"""

import argparse
import math
import os
import re
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from benchmarks import measured
from benchmarks.performance import scenarios, traces
from benchmarks.performance.floors import FLOORS, python
from benchmarks.processes import measure
from roamcast import compiled
from tests.node.support.host.field_hosts import own_port, serves, until
from tests.support import stored

PAGE = measured.ROOT / "docs/results/performance.md"
COMMAND = "benchmarks/performance/commands.py --write"
DATA = "data/commands.csv"  # beside the page
HEADING = ["command or call", "small", "large", "floor", "small", "large"]
# The page shows the main commands, and the file all.
ON_THE_PAGE = re.compile(r"run SCENARIO|analyse RUN|sql RUN .SELECT r|capture frames|sweep |(compare|plot) STUDY$")
CONTROL = "node.sock"
FAILED = "FAILED"


class Size(NamedTuple):
    hosts: int
    duration: int  # s
    study_seeds: int  # for each of the two settings, whose runs are small
    trace_hosts: int  # for an hour
    events: int  # for `pub -l`
    logged_messages: int  # for `import`


SIZES = {"small": Size(10, 60, 2, 20, 100, 2000), "large": Size(40, 300, 10, 400, 5000, 200_000)}


class Step(NamedTuple):
    label: str
    shell: str
    floor: str  # a key of FLOORS, or ""
    makes: str = ""  # an input of later steps
    grows: bool = True  # otherwise only the small input is measured


def command(words: str, floor: str, makes: str = "", grows: bool = True) -> Step:
    return Step(words, f"roamcast {words}", floor, makes, grows)


def with_plug_in(setting: str) -> Step:
    step = command(f"run ROAMING.toml --measure --set node.{setting}", BUILT_IN)
    files = os.pathsep.join(map(str, sorted(measured.ROOT.glob("docs/examples/own-parts/*.py"))))
    return step._replace(shell=f"ROAMCAST_ROUTING_PLUGINS={shlex.quote(files)} {step.shell}")


def call(expression: str, floor: str, makes: str = "", grows: bool = True) -> Step:
    return Step(expression, python("import roamcast", f"roamcast.{expression}"), floor, makes, grows)


PYTHON = "start Python"
NUMPY = "import NumPy"
SPARK = "PySpark: `SELECT 1`"
OUTCOMES = "pandas: read `outcomes`"
RUNS = "pandas: read `runs`"
LOGS = "pandas: read the two logs"
MATPLOTLIB = "Matplotlib: draw a line"
TSHARK = "tshark: count conversations"
BUILT_IN = "the same with built-in parts"
# A plug-in of each kind of part, from docs/examples/own-parts.
PLUG_INS = ("parent_selection=lifetime", "broker_selection=margin", "handoff_protocol=ahead", "cache_eviction=expiry")
RIVALS = ("olsr", "dsdv", "dsr", "gpsr")
QUERY = "SELECT reason, count(*) FROM outcomes GROUP BY 1"

STEPS = [
    command("example park-30", PYTHON, grows=False),
    command("example maodv", PYTHON, grows=False),
    command("doctor sim", SPARK, grows=False),
    command("check SCENARIO.toml", NUMPY),
    command("run SCENARIO.toml --no-analysis --out RUN", "", makes="RUN"),
    command("run SCENARIO.toml --measure", ""),
    *(command(f"run FLOWS.toml --measure --set node.strategy={name}", "the same with AODV") for name in RIVALS),
    command("run FLOWS.toml --measure --set node.strategy=aodv --set radio.rts_threshold=0", "the same with AODV"),
    *(with_plug_in(part) for part in PLUG_INS),
    command("run SCENARIO.toml", SPARK, grows=False),
    command("analyse RUN", "orjson: parse the records", makes="RUN"),
    command(f'sql RUN "{QUERY}"', SPARK),
    command('sql RUN "SELECT * FROM disruptions"', SPARK),
    command('sql RUN "SELECT * FROM interruptions" --format json', SPARK),
    command('sql RUN "SELECT * FROM failure_delivery"', SPARK),
    command("plot RUN --over distance", SPARK),
    command("explain RUN 2.1.3", OUTCOMES),
    command("explain RUN", OUTCOMES),
    command("explain RUN interruptions", OUTCOMES),
    command("explain RUN disruptions", OUTCOMES),
    command("explain RUN disruption-1", OUTCOMES),
    command("capture dissect RUN/captures/0.pcap", "tshark: print"),
    command("capture frames RUN", TSHARK),
    command("capture ingest RUN", TSHARK),
    command("import --publications SENT.csv --receptions RECEIVED.csv --no-analysis --out IMPORTED", LOGS),
    command("import --captures RUN/captures --clocks shared --no-analysis --out CAPTURED", TSHARK),
    command("sweep STUDY.toml --out STUDY", SPARK, makes="STUDY"),
    command("repeat STUDY", SPARK),
    command("advise base.toml --seeds $SEEDS", SPARK),
    command("compare STUDY", RUNS),
    command("compare STUDY --metric repairs.seconds:median", RUNS),
    command("plot STUDY", MATPLOTLIB),
    command("plot STUDY --cdf", MATPLOTLIB),
    command("plot STUDY --phases", MATPLOTLIB),
    command("explain STUDY", RUNS),
    command("explain STUDY disruption-1 --where range=130 --seed $SEED", RUNS),
    command("analyse EARLIER/sample", SPARK, grows=False),
    command("compare EARLIER/study", RUNS, grows=False),
    command("trace generate random_waypoint TRACE.movements $MODEL", NUMPY, makes="TRACE"),
    command("trace generate gauss_markov BOX.movements $BOX", NUMPY),
    command("trace inspect TRACE.movements --range 100", NUMPY),
    command("trace plot TRACE.movements --range 100", MATPLOTLIB),
    command("trace convert TRACE.movements POSITIONS.csv", NUMPY, makes="POSITIONS"),
    command("trace inspect POSITIONS.csv", "pandas: read the positions"),
    command("trace contacts TRACE.movements --range 100 > CONTACTS.csv", NUMPY, makes="CONTACTS"),
    command("trace inspect CONTACTS.csv", "pandas: read the contacts"),
    command("trace inspect SAMPLE.xlsx", "pandas: read the workbook"),
    command("trace inspect SAMPLE.jsonl", "pandas: read the JSON Lines"),
    command("trace inspect SAMPLE.fcd.parquet", "pandas: read SUMO's Parquet"),
    command("trace inspect SAMPLE.netanim.xml", "ElementTree: parse the animation"),
    command("trace inspect SAMPLE.ionrc", "pandas: read the contact plan"),
    command("trace inspect SAMPLE.rangetest.csv", "pandas: read the range test"),
    command("check GROUP.toml", "pandas: read the JSON Lines"),
    command("reproduce overlay", NUMPY, grows=False),
    call("run('SCENARIO.toml')", SPARK, grows=False),
    call("sweep('STUDY.toml')", SPARK, grows=False),
    call("advise('base.toml', 'ADVICE', seeds='1-2')", SPARK, grows=False),
    call(
        "record(roamcast.Scenario('SCENARIO.toml', run={'journal': True}), 'JOURNAL')", "", makes="JOURNAL", grows=False
    ),
    command("journal JOURNAL/journals/0.journal", PYTHON, grows=False),
    call("load('RUN').to_pandas('outcomes')", OUTCOMES),
    call("load('RUN').to_pandas('budget')", OUTCOMES),
    call("load('RUN').trace('2.1.3')", OUTCOMES),
    call("load('STUDY').delivery()", RUNS),
    call("load('STUDY').flows()", RUNS),
    call("load('STUDY').write_report('report.html')", RUNS),
    call("load('STUDY').table('loss_causes').toPandas()", SPARK),
    command("key new keys", PYTHON, grows=False),
]
NODE_STEPS = [  # their times include the node's
    command("status", PYTHON, grows=False),
    command("pub --retain kind=HELLO", PYTHON, makes="HELLO", grows=False),
    command("sub -C 1 'kind = \"HELLO\"'", PYTHON, grows=False),
    command("pub -l < EVENTS", PYTHON),
    call("Client().publish({'kind': 'temp'})", PYTHON, grows=False),
]


def select(steps: list[Step], pattern: str) -> list[Step]:
    """Return the steps whose label matches, and those that make their inputs."""
    selected: list[Step] = []
    for step in reversed(steps):
        is_needed = step.makes and any(step.makes in later.shell + FLOORS.get(later.floor, "") for later in selected)
        if is_needed or re.search(pattern, step.label):
            selected.insert(0, step)
    return selected


def command_environment() -> dict[str, str]:
    """Return an environment in which `roamcast` and `python` are those of this checkout."""
    return os.environ | {
        "PATH": os.pathsep.join([str(measured.ROOT), os.path.dirname(sys.executable), os.environ["PATH"]]),
        "PYTHONPATH": str(measured.ROOT / "src"),
        "JAVA_HOME": str(measured.ROOT / ".venv/java"),
    }


def prepare(folder: Path, size: Size, seed: int) -> dict[str, str]:
    """Write the inputs, and return the environment of the steps."""
    small = SIZES["small"]
    (folder / "SCENARIO.toml").write_text(scenarios.crowd(size.hosts, size.duration, seed))
    (folder / "FLOWS.toml").write_text(scenarios.crowd(size.hosts, size.duration, seed, scenarios.FLOWS))
    (folder / "ROAMING.toml").write_text(scenarios.crowd(size.hosts, size.duration // 2, seed, scenarios.ROAMING))
    (folder / "GROUP.toml").write_text(scenarios.crowd(small.hosts, small.duration, seed) + scenarios.GROUP)
    traces.write_all(folder, size.trace_hosts, seed)
    traces.write_logs(folder, size.hosts, size.logged_messages, seed)
    (folder / "base.toml").write_text(scenarios.crowd(small.hosts, small.duration, seed))
    seeds = f"{seed}-{seed + size.study_seeds - 1}"
    (folder / "STUDY.toml").write_text(f'base = "base.toml"\nseeds = "{seeds}"\ngrid.radio.range = [130, 150]\n')
    (folder / "EVENTS").write_text("".join(f"kind=temp value:={value}\n" for value in range(size.events)))
    for kind in "run", "study":
        *_, last_released = (archive for archive in stored.archives(kind) if "-" in archive.name)
        stored.unpack(last_released, folder / "EARLIER")
    side = scenarios.side(size.trace_hosts)
    return command_environment() | {
        "TMPDIR": str(folder),  # for a Spark server of its own, because the user's would not be counted
        "ROAMCAST_SPARK_IDLE": "10",
        "ROAMCAST_CONTROL_SOCKET": str(folder / CONTROL),
        "SEED": str(seed),
        "SEEDS": f"{seed}-{seed + size.study_seeds // 2}",
        "BOX": f"--hosts {size.trace_hosts} --duration 3600 --seed {seed} --set area=[{side},{side},100]",
        "MODEL": f"--hosts {size.trace_hosts} --duration 3600 --seed {seed} --set area=[{side},{side}]",
    }


@contextmanager
def spark_server(environment: dict[str, str]) -> Iterator[None]:
    """Stop the server that the commands have shared."""
    try:
        yield
    finally:
        subprocess.run(["roamcast", "doctor", "--stop-spark"], env=environment, stdout=subprocess.DEVNULL, check=True)


@contextmanager
def node(folder: Path, environment: dict[str, str]) -> Iterator[None]:
    """Run a node without neighbors on the loopback interface."""
    settings = f'id = 0\ninterface = "lo"\nport = {own_port()}\ncontrol = "{CONTROL}"\nstate = "node.json"\n'
    (folder / "node.toml").write_text(settings + 'node.tree = "fixed"\n')
    words = ["roamcast", "node", "--config", "node.toml"]
    with subprocess.Popen(words, cwd=folder, env=environment, stderr=subprocess.DEVNULL) as process:
        try:
            until(lambda: serves(folder / CONTROL), "the node does not answer")
            yield
        finally:
            process.terminate()


def time_steps(pattern: str, size: str, seed: int) -> dict[Step, tuple[float, float | None]]:
    """Return the CPU seconds of each step and of its floor, and print them."""
    times = {}
    floors: dict[str, float] = {}
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary)
        environment = prepare(folder, SIZES[size], seed)

        def cpu(shell: str) -> float:
            try:
                return measure(["sh", "-c", shell], cwd=folder, env=environment).cpu
            except RuntimeError as error:  # the other steps still count
                print(error, file=sys.stderr)
                return math.nan

        for steps, context in (STEPS, spark_server(environment)), (NODE_STEPS, node(folder, environment)):
            with context:
                for step in select(steps, pattern):
                    if size == "small" or step.grows:
                        own = cpu(step.shell)
                        if step.floor and step.floor not in floors:
                            floors[step.floor] = cpu(FLOORS[step.floor])
                        times[step] = own, floors.get(step.floor)
                        print(size, *map(_cell, times[step]), step.label, sep="\t", flush=True)
    return times


def measure_rows(pattern: str, sizes: list[str], seed: int) -> list[list[str]]:
    times = [time_steps(pattern, size, seed) for size in sizes]
    rows = []
    for step in times[0]:
        own, floor = zip(*(of_size.get(step, (None, None)) for of_size in times), strict=True)
        rows.append([step.label, *map(_cell, own), step.floor, *map(_cell, floor)])
    return rows


def page_text(rows: list[list[str]], seed: int) -> str:
    small, large = SIZES.values()
    caption = (
        f"The small run has {small.hosts} hosts for {small.duration} s, and the large one {large.hosts} for "
        f"{large.duration} s. The studies have {2 * small.study_seeds} and {2 * large.study_seeds} small runs. "
        f"The seed is {seed}, and the build is {'compiled' if compiled.is_active() else 'plain'}."
    )
    shown = [[f"`{label}`", *times] for label, *times in rows if ON_THE_PAGE.match(label)]
    return f"{caption}\n\n{measured.table(HEADING, shown)}\n[A table]({DATA}) has all commands and calls.\n"


def _cell(seconds: float | None) -> str:
    if seconds is None:
        return ""
    if math.isnan(seconds):
        return FAILED
    return f"{seconds:.2f}" if seconds < 1 else f"{seconds:.1f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pattern", nargs="?", default="", help="a regular expression that selects commands")
    parser.add_argument("--seed", type=int, default=1, help="of the inputs")
    parser.add_argument("--size", choices=SIZES, help="default: both")
    parser.add_argument("--write", action="store_true", help="replace the table of the performance page")
    args = parser.parse_args()
    if args.write and (args.pattern or args.size):
        parser.error("the page has the whole table; leave out the selection or --write")
    stamp = measured.stamp()
    rows = measure_rows(args.pattern, [args.size] if args.size else list(SIZES), args.seed)
    if any(FAILED in row for row in rows):
        sys.exit("a command failed; its output is above")
    if args.write:
        measured.write_csv(PAGE.parent / DATA, HEADING, rows)
        measured.write(PAGE, COMMAND, measured.with_provenance(page_text(rows, args.seed), stamp))


if __name__ == "__main__":
    main()
