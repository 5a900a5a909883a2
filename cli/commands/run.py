"""`roamcast run`: run a scenario, analyse what it recorded, print the delivery table."""

from __future__ import annotations

import argparse
import json
import shutil
import sys
from collections.abc import Sequence
from contextlib import AbstractContextManager
from pathlib import Path
from typing import TYPE_CHECKING, Any

from roamcast.cli.arguments import add_master, add_verbosity, assignments, integer
from roamcast.cli.batch import batch_help, run_batch
from roamcast.cli.console import info, raw, warn
from roamcast.cli.errors import INTERRUPTED, UserError
from roamcast.cli.tracetext import say_units

if TYPE_CHECKING:
    from roamcast.emulation.worlds.base import Report
    from roamcast.topologies.scenario import Scenario

Manifest = dict[str, Any]  # manifest.json of a run (docs/worlds.md)
HELP = "run a scenario, analyse it and print the delivery table"
CUT_SHORT = 1  # exit code: the run is shorter than it was to be: disk full, a process killed
INVALID = 3  # exit code: it did not keep to real time, or something befell it that is not in the scenario
MOST_HOSTS = 8  # named in one line
LONGEST = 2000  # characters of a command that are shown
MOST_TOLD = 20  # problems of a workload at once
# whose names are not those of what they give
OPTIONS = {"at_once": "-j", "values": "--set", "quiet": "-q", "verbose": "-v"}
ROOM = 1 << 26  # bytes that an analysis should find free


class Arguments(argparse.Namespace):
    scenario: Path | None
    batch: str | None
    measure: bool
    world: str | None
    virtual_time: bool
    seed: int | None
    seeds: str | None
    at_once: int | None
    values: list[str]
    journal: bool
    no_capture: bool
    capture_most: int | None
    allow_commands: bool
    out: Path | None
    watch: bool
    cli: bool
    no_analysis: bool
    master: str | None
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    what = parser.add_mutually_exclusive_group(required=True)
    what.add_argument(
        "scenario",
        type=Path,
        nargs="?",
        metavar="SCENARIO",
        help="scenario, a TOML file such as topologies/park-30.toml",
    )
    what.add_argument(
        "--batch", metavar="FILE", help=batch_help('{"key": "a", "parameters": {"hosts.count": 50, ...}}')
    )
    parser.add_argument(
        "--measure",
        action="store_true",
        help="simulate, and print only the numbers, as JSON; no run directory, no analysis",
    )
    parser.add_argument(
        "--world", metavar="W", help="world to run in (default: the scenario's): sim, netns, hwsim, mininet"
    )
    parser.add_argument(
        "--virtual-time",
        action="store_true",
        help="run netns, hwsim or mininet in a guest kernel whose clock waits for the nodes (see `roamcast guest`); "
        "automatic for hwsim and mininet if mac80211_hwsim cannot be loaded",
    )
    parser.add_argument("--seed", type=int, metavar="N", help="seed of all random streams (default: the scenario's)")
    parser.add_argument(
        "--seeds",
        metavar="LIST",
        help="run several seeds, such as 1-30 or 1,4,10-12; writes one run directory per seed and prints the means",
    )
    parser.add_argument(
        "-j",
        dest="at_once",
        type=integer(1, 4096, "runs at once"),
        metavar="N",
        help="with --seeds or --batch: number of parallel runs, in sim (default: one per processor)",
    )
    parser.add_argument(
        "--set",
        dest="values",
        action="append",
        default=[],
        metavar="KEY=VALUE",
        help="override a scenario value, such as node.reconcile=path or mobility.speed=[1,2]; may be repeated",
    )
    parser.add_argument("--journal", action="store_true", help="keep the inputs of every broker, for `roamcast replay`")
    parser.add_argument(
        "--no-capture",
        action="store_true",
        help="skip the pcap files, which make up about three quarters of a run directory",
    )
    parser.add_argument(
        "--capture-most",
        type=integer(1024, 10**15, "bytes"),
        metavar="BYTES",
        help="limit each radio's pcap to this size; the run's notes report any that reach it",
    )
    parser.add_argument(
        "--allow-commands",
        action="store_true",
        help="run the scenario's host commands and topology script with your privileges; `roamcast check` lists them",
    )
    parser.add_argument(
        "--out",
        type=Path,
        metavar="DIR",
        help="run directory to create (default: runs/NAME-sSEED-DATE-TIME); with --seeds, folder for "
        "the run directories; with --batch, for the KEY.json files",
    )
    parser.add_argument("--watch", action="store_true", help="show a live line per host (in every world but sim)")
    parser.add_argument("--cli", action="store_true", help="open Mininet-WiFi's prompt during the run (world mininet)")
    parser.add_argument("--no-analysis", action="store_true", help="record only; `roamcast analyse` does the rest")
    add_master(parser, " for the analysis")
    add_verbosity(parser)


def run(args: Arguments) -> int:
    """0: done; 1: cut short; 2: nothing was started; 3: not valid, see the limits [run.fidelity]; 130: Ctrl-C. Of a
    batch 1: a run failed, which its file tells."""
    if args.batch is not None:
        if args.out is None:
            raise UserError("--batch FILE goes with --out DIR, the folder for its KEY.json files")
        _refuse_beside("--batch", args, "world", "seed", "seeds", "values")
        return run_batch(args.batch, args.out, "measure", args.at_once)
    if args.no_capture and args.capture_most is not None:
        raise UserError("--capture-most: found together with --no-capture, where it changes nothing; leave it out")
    assert args.scenario is not None  # one of the two is required
    if args.measure:
        _refuse_beside("--measure", args, "out", "seeds", "at_once")
        return _measure(args, args.scenario)
    if args.seeds is not None:
        return _run_seeds(args, args.scenario, _seeds(args))
    if args.at_once is not None:
        raise UserError("-j: found without --seeds or --batch, where there is one run; leave it out")
    if args.no_analysis:
        _refuse_beside("--no-analysis", args, only=("master",))
    return _run(args, args.scenario)


def _refuse_beside(
    word: str,
    args: Arguments,
    *more: str,
    only: tuple[str, ...] = (
        "virtual_time",
        "journal",
        "no_capture",
        "capture_most",
        "allow_commands",
        "watch",
        "cli",
        "no_analysis",
        "master",
        "quiet",
        "verbose",
    ),
) -> None:
    """Options that change nothing there: `only` those where numbers alone are kept, and more. Raises UserError."""
    for key in (*only, *more):
        if (value := getattr(args, key)) is not False and value not in (None, []):  # 0 is a value
            raise UserError(
                f"{OPTIONS.get(key, '--' + key.replace('_', '-'))}: found together with {word}, where it "
                "changes nothing; leave it out"
            )


def _measure(args: Arguments, path: Path) -> int:
    """Print the numbers that the run would have printed (analysis/tally.py)."""
    from roamcast.emulation.studies.measure import Measure, MeasureError, notes, only_sim

    scenario = load(path, _overrides(args), args.values)
    try:
        only_sim(scenario.run.world)
    except MeasureError as error:
        raise UserError(f"{path}: {error}") from None
    say_units([scenario])
    for sentence in (before := notes(scenario)):
        warn(sentence)
    found = Measure().measured(scenario, before)
    print(json.dumps(found), flush=True)
    for sentence in found["notes"][len(before) :]:
        warn(sentence)
    return 0


def _overrides(args: Arguments) -> dict[str, object]:
    from roamcast.topologies.loader import twice

    given = {
        "run.world": args.world,
        "run.seed": args.seed,
        "run.journal": args.journal or None,
        "run.capture": False if args.no_capture else None,
        "run.capture_most": args.capture_most,
        "mininet.cli": args.cli or None,
    }
    found: dict[str, object] = {key: value for key, value in given.items() if value is not None}
    found = assignments(args.values, "node.reconcile=path", found)
    if again := twice([*found.items(), *([] if args.seeds is None else [("run.seed", args.seeds)])]):
        raise UserError(f"--set {again}: found its value twice; give it once")
    _refuse_namesakes(found, args.scenario or Path())
    return found


def _refuse_namesakes(values: dict[str, object], scenario: Path) -> None:
    """Paths are relative to the scenario, but a shell completes them in the current folder. Raises UserError."""
    from os.path import abspath, exists, samefile

    from roamcast.topologies.loader import PATHS, flat

    for key, value in flat(values):
        if key in PATHS and isinstance(value, str) and exists(value):
            if exists(there := scenario.parent / value) and not samefile(value, there):
                raise UserError(
                    f"--set {key}: found {value} both in the current folder and next to the scenario; give the one "
                    f"that you mean by its whole path, such as '\"{abspath(value)}\"'"
                )


def _seeds(args: Arguments) -> tuple[int, ...]:
    from roamcast.topologies.seeds import doubt, seeds

    if args.seed is not None:
        raise UserError("--seeds: found together with --seed; use one of the two")
    _refuse_beside("--seeds", args, only=("watch", "virtual_time"))
    try:
        found = seeds(args.seeds or "")
    except ValueError as error:
        raise UserError(f"--seeds: {error}") from None
    if said := doubt(found):
        warn(f"--seeds: {said}")
    return found


def _run_seeds(args: Arguments, file: Path, seeds: tuple[int, ...]) -> int:
    """A run directory for each seed, side by side in sim, and their means. 1: a run failed or was cut short."""
    from roamcast.analysis import AnalysisError
    from roamcast.cli.progress import for_runs
    from roamcast.emulation import runner
    from roamcast.emulation.studies import seeds as several

    if not args.no_analysis:
        check_analysis(args.master)
    scenario = load(file, _overrides(args) | {"run.seed": seeds[0]}, args.values)
    if scenario.run.world != "sim":
        raise UserError(
            f"--seeds: found together with world {scenario.run.world}, which needs the machine to itself; start its "
            "runs one after the other, with --seed"
        )
    if len(seeds) > several.MOST:
        raise UserError(
            f"--seeds: found {len(seeds):,} runs; each needs a run directory, so give at most {several.MOST:,}, or "
            "use `roamcast sweep`, which keeps only metrics"
        )
    say_units([scenario])
    for sentence in (*_allowed_in_vain(args, scenario), *runner.warnings(scenario)):
        warn(sentence)
    try:
        with for_runs(raw(sys.stderr)) as report:
            made, failed = several.run(scenario, seeds, args.out, report, args.at_once, args.master)
    except AnalysisError as error:
        raise UserError(str(error)) from None
    for seed, why in failed.items():
        print(f"failed: seed {seed}: {why}", file=sys.stderr)
    print(
        f"Recorded {len(made)} runs in {', '.join(map(str, dict.fromkeys(path.parent for path in made)))}"
        if made
        else "No run was recorded"
    )
    valid = args.no_analysis or not made or analyse(made, args.master)
    return CUT_SHORT if failed else 0 if valid else INVALID


def _run(args: Arguments, file: Path) -> int:
    from roamcast.emulation import rundir, runner
    from roamcast.emulation.realtime import virtual

    if not args.no_analysis:
        check_analysis(args.master)
    scenario = load(file, _overrides(args), args.values)
    if not args.allow_commands and (told := commands(scenario)):
        cure = "read them, and add --allow-commands if you trust them; nothing was started"
        keys = ", ".join(dict.fromkeys(line.partition(":")[0] for line in told))
        raise UserError("\n".join(f"{file}: {line}" for line in [*told, f"{keys}: {cure}"]))
    if scenario.run.world == "sim":
        _refuse_beside("world sim", args, only=("virtual_time",))
    if args.watch and args.quiet:
        raise UserError("--watch: found together with -q, which hides progress; use one of the two")
    if args.watch and scenario.run.world == "sim":
        raise UserError("--watch: the simulator ends before you could look; use it for runs in real time")
    for sentence in (*_allowed_in_vain(args, scenario), *runner.warnings(scenario)):
        warn(sentence)
    if not args.no_analysis and scenario.run.world == "sim":  # in real time the machine is for the nodes
        from roamcast import analysis

        analysis.prepare(args.master)
    out = args.out or rundir.default_path(scenario.run.name, scenario.run.seed)
    if virtual.discards(out):
        raise UserError(f"{out}: would be lost when the guest ends; use the current folder, or `guest run --share DIR`")
    shown = _display(args, scenario, out)
    path, manifest = _record(scenario, out, shown, args.virtual_time)
    print(_told(path, manifest))
    if "trace_units" in manifest:
        print(f"In {manifest['trace']}, {manifest['trace_units']}")
    print(_judged(manifest), end="", file=sys.stderr, flush=True)
    if manifest["outcome"] == "disk_full" and shutil.disk_usage(path).free < ROOM:
        print(f"There is no room for a report: free some space, then: roamcast analyse {path}")
    elif not args.no_analysis:
        analyse([path], args.master)  # which tells the notes, too
    else:
        for sentence in manifest["fidelity"].get("notes", ()):
            warn(sentence)
    if manifest["outcome"] == "complete":
        return INVALID if manifest["fidelity"].get("valid") is False else 0
    return INTERRUPTED if manifest["outcome"] == "interrupted" else CUT_SHORT


def _allowed_in_vain(args: Arguments, scenario: Scenario) -> list[str]:
    """A note, not a refusal: a script may give the option to all its runs."""
    in_vain = args.allow_commands and not commands(scenario)
    return ["--allow-commands: has no effect without hosts.command or mininet.topology"] if in_vain else []


def _display(args: Arguments, scenario: Scenario, out: Path) -> AbstractContextManager[Report]:
    """What the terminal shows during the run: Mininet-WiFi's prompt, a line per host, or the progress."""
    from roamcast.cli import progress, prompt

    if scenario.mininet and scenario.mininet.cli:
        _refuse_beside("--cli", args, only=("watch",))
        return prompt.for_run(out)
    screen = raw(sys.stderr)
    return progress.for_hosts(screen, scenario.names) if args.watch else progress.for_run(screen)


def load(path: Path, overrides: dict[str, object], sets: Sequence[str] = ()) -> Scenario:
    """The checked scenario; UserError tells every problem it has. `sets`: the KEY=VALUE of each --set."""
    from roamcast import topologies
    from roamcast.emulation import runner
    from roamcast.emulation.workload.validation import WorkloadError
    from roamcast.topologies import study

    try:
        if path.is_file() and study.is_study(path):
            raise UserError(f"{path}: a study, not a scenario; `roamcast sweep {path}` checks and runs it")
        scenario = topologies.load(path, overrides)
        runner.check(scenario)
    except topologies.ScenarioError as error:
        raise UserError("\n".join(_blamed(problem, path, sets) for problem in str(error).split("\n"))) from None
    except WorkloadError as error:
        raise UserError("\n".join(f"{path}: {problem}" for problem in str(error).split("\n")[:MOST_TOLD])) from None
    return scenario


def _blamed(problem: str, path: Path, sets: Sequence[str]) -> str:
    """A problem, with --set in the place of the file if its key comes from there."""
    said = problem.removeprefix(f"{path}: ")
    key, _, found = said.partition(": ")
    for given in (text.partition("=")[0].strip() for text in sets):
        if given in (key, key.partition("[")[0]) or given.startswith(f"{key}.") and "an unknown key" in found:
            return f"--set {said}"
    return problem


def commands(scenario: Scenario) -> list[str]:
    """Which programs a run of the scenario would start on this machine and as whom, a sentence each; none for most
    scenarios."""
    import shlex

    from roamcast.topologies.errors import one_line

    sentences = []
    if scenario.topology is not None:
        sentences.append(f"mininet.topology: this Python script would run, {_as_whom()}: {one_line(scenario.topology)}")
    for command, hosts in scenario.hosts.commands(len(scenario.names)).items():
        named = ", ".join(scenario.naming.who(host).removeprefix("host ") for host in hosts[:MOST_HOSTS])
        more = f" and {len(hosts) - MOST_HOSTS} more" if len(hosts) > MOST_HOSTS else ""
        which = f"host{'s' if len(hosts) > 1 else ''} {named}{more}"
        text = one_line(shlex.join(command))
        cut = f" ... ({len(text) - LONGEST:,} characters more)" if len(text) > LONGEST else ""
        sentences.append(f"hosts.command: {which} would run, {_as_whom()}: {text[:LONGEST]}{cut}")
    untold = len(sentences) - MOST_TOLD
    return sentences[:MOST_TOLD] + ([f"hosts.command: and {untold} more commands"] if untold > 0 else [])


def _as_whom() -> str:
    """With whose rights programs of hosts run: a host has a network of its own, and the files of this machine."""
    import getpass
    import os

    if os.geteuid() == 0:
        return "as root on this machine"
    try:
        user = getpass.getuser()
    except (KeyError, OSError):
        user = f"user {os.geteuid()}"
    return f"as {user} on this machine"


def _record(
    scenario: Scenario, out: Path | None, progress: AbstractContextManager[Report], virtual_time: bool
) -> tuple[Path, Manifest]:
    from errno import ELOOP

    from roamcast import mobility
    from roamcast.emulation import runner
    from roamcast.emulation.rundir import RunDirError
    from roamcast.emulation.worlds.base import WorldError

    world = None
    if scenario.run.world != "sim":  # the others need Linux
        from roamcast.emulation.guest.world import choose

        world = choose(scenario.run.world, virtual_time)
    try:
        with progress as report:
            path = runner.run(scenario, out, report, info, world)
    except (RunDirError, mobility.TraceError, WorldError) as error:
        raise UserError(str(error)) from None
    except OSError as error:
        if error.errno != ELOOP:
            raise
        raise UserError(f"{error.filename}: {error.strerror}") from None  # somebody works in the run directory
    manifest: Manifest = json.loads((path / "manifest.json").read_text())
    return path, manifest


def _told(path: Path, manifest: Manifest) -> str:
    """One line on how the run went and where it lies."""
    took = f"{manifest['ended']:g} s in {manifest['seconds']:.1f} s"
    if manifest["outcome"] == "disk_full":
        return f"The disk is full ({manifest['reason']}): the run stopped after {took}; its output is kept in {path}"
    if manifest["outcome"] == "interrupted":
        return f"Interrupted: the run stopped after {took}; its records are in {path}"
    if manifest["outcome"] == "failed":
        return f"The run failed after {took}: {manifest['reason']}; its records are in {path}"
    return f"Ran {took}; recorded in {path}"


def _judged(manifest: Manifest) -> str:
    """Why the run is not valid, loudly; nothing when it is."""
    because = manifest["fidelity"].get("invalid_because")
    if not because or manifest["outcome"] == "failed":
        return ""
    bar = "=" * 78
    return "\n".join(
        [
            bar,
            "THIS RUN IS NOT VALID: its numbers reflect the machine, not the network.",
            *(f"  - {reason}" for reason in because),
            bar,
            "",
        ]
    )


def check_analysis(master: str | None) -> None:
    """Before hours of a run: whether the analysis after it could begin. UserError if not."""
    from roamcast.analysis import AnalysisError, machine

    try:
        machine.check()
        if master is not None:
            from roamcast.analysis.session import check_master

            check_master(master)
    except AnalysisError as error:
        raise UserError(str(error)) from None


def analyse(paths: list[Path], master: str | None, out: Path | None = None) -> bool:
    """Analyse run directories, print the table and where the reports lie, write `out` if asked; whether all were valid.
    UserError if that cannot be."""
    from roamcast import analysis
    from roamcast.analysis import means
    from roamcast.node import __version__

    try:
        if out is not None:
            means.check_name(out, (*means.FORMATS, means.PAGE))
        summary = analysis.analyse(paths, master, info, __version__)
        if out is not None and out.suffix == means.PAGE:
            from roamcast.analysis import several

            several.write_runs(summary, out)
        elif out is not None:
            means.write(summary, out)
    except analysis.AnalysisError as error:
        raise UserError(str(error)) from None
    print()
    print(summary.table())
    print()
    for report in summary.reports:
        print(f"Report: {report}")
    if out is not None and out.suffix == means.PAGE:
        print(f"Combined report: {out}")
    return not summary.invalid
