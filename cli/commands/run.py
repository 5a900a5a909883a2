"""`roamcast run`: run a scenario, analyse its records and print the results."""

import argparse
import errno
import gc
import json
import math
import os
import shutil
import subprocess
import sys
import termios
import threading
import traceback
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

from roamcast.cli import progress, scenarios, spark_options
from roamcast.cli.arguments import add_verbosity, integer
from roamcast.cli.commands.analyse import add_full, print_results, print_summary
from roamcast.cli.console import hint, info, is_quiet, print_error, raw, warn
from roamcast.cli.errors import FAILED, INTERRUPTED, INVALID, Restart, UserError, with_flags

if TYPE_CHECKING:
    from roamcast.diagnostics import Diagnostic
    from roamcast.emulation.worlds.base import Progress, Report
    from roamcast.topologies.scenario.scenario import Scenario

HELP = "run a scenario, analyse it and print the results"
MIN_FREE_BYTES = 1 << 26  # for the analysis after a full disk
type Manifest = dict[str, Any]


class Arguments(argparse.Namespace):
    scenario: Path
    measure: bool
    json: bool
    full: bool
    world: str | None
    virtual_time: bool
    seed: int | None
    seeds: str | None
    jobs: int | None
    values: list[str]
    journal: bool
    no_capture: bool
    capture_limit: int | None
    allow_commands: bool
    out: Path | None
    watch: bool
    cli: bool
    no_analysis: bool
    master: str | None
    remote: str | None
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = (
        "exit codes: 0 done; 1 a run failed, was cut short or violated safety; 2 bad input; 3 the run is not valid "
        "(see [run.fidelity]); 130 interrupted"
    )
    parser.add_argument(
        "scenario", type=Path, metavar="SCENARIO", help="a TOML file, or an example's name such as park-30"
    )
    parser.add_argument(
        "--measure",
        action="store_true",
        help="simulate and print the results, without the reasons for losses, a run directory or a report",
    )
    parser.add_argument("--json", action="store_true", help="with --measure: print all numbers as JSON")
    add_full(parser)
    scenarios.add_world(parser)
    scenarios.add_emulation_options(parser)
    seeds = parser.add_mutually_exclusive_group()
    seeds.add_argument("--seed", type=int, metavar="N", help="seed of all random streams (default: the scenario's)")
    seeds.add_argument(
        "--seeds",
        metavar="LIST",
        help="sweep several seeds, such as 1-30 or 1,4,10-12; keeps each run directory and prints the means",
    )
    parser.add_argument(
        "-j",
        dest="jobs",
        type=integer(1, 4096, "parallel runs"),
        metavar="N",
        help="with --seeds: number of parallel runs (default: one per processor; always one in real time)",
    )
    scenarios.add_set(parser)
    parser.add_argument(
        "--journal", action="store_true", help="keep the inputs of every broker, for `roamcast journal`"
    )
    parser.add_argument(
        "--no-capture",
        action="store_true",
        help="skip the pcap files, which make up about three quarters of a run directory",
    )
    parser.add_argument(
        "--capture-limit",
        type=integer(1024, 10**15, "bytes"),
        metavar="BYTES",
        help="limit each radio's pcap to this size",
    )
    parser.add_argument(
        "--out",
        type=Path,
        metavar="DIR",
        help="run directory to create (default: runs/NAME-sSEED-DATE-TIME); with --seeds, the folder of the "
        "sweep, whose finished runs are not repeated",
    )
    display = parser.add_mutually_exclusive_group()
    display.add_argument("--watch", action="store_true", help="show a live line per host (in every world but sim)")
    display.add_argument("--cli", action="store_true", help="open Mininet-WiFi's prompt during the run (world mininet)")
    parser.add_argument("--no-analysis", action="store_true", help="record only; `roamcast analyse` does the rest")
    spark_options.add_arguments(parser)
    add_verbosity(parser)


def run(args: Arguments) -> int:
    from roamcast.node.schema.plugins import PluginCrash

    try:
        return _run(args)
    except PluginCrash as error:
        from roamcast.emulation.runner import run_command

        options = [word for value in args.values for word in ("--set", value)]
        for flag, given in (("--seed", args.seed), ("--world", args.world)):
            options += [] if given is None else [flag, str(given)]
        if error.__cause__ is not None:
            traceback.print_exception(error.__cause__)
        print_error(f"roamcast: {error}")
        print_error(f"To repeat the run: {run_command(str(args.scenario), *options, '--measure')}")
        return FAILED


def _run(args: Arguments) -> int:
    if args.json and not args.measure:
        raise UserError("--json needs --measure; other runs write their numbers to summary.json")
    if args.measure:
        _refuse_with("--measure", args, "out", "seeds", "journal")
        return _measure(args)
    if not args.no_analysis:
        spark_options.check(args)
    return _run_once(args) if args.seeds is None else _run_seeds(args, args.seeds)


def _refuse_with(mode: str, args: Arguments, *names: str) -> None:
    """Raise UserError if one of the named options, which `mode` cannot honor, was given."""
    for name in names:
        if (value := getattr(args, name)) is not False and value not in (None, []):  # 0 is a value
            option = "set" if name == "values" else name.replace("_", "-")
            raise UserError(f"--{option}: found together with {mode}, which does not support it; leave one out")


def _read(args: Arguments, seed: int | None) -> Scenario:
    """Return the scenario with the options applied."""
    options = {
        "run.world": args.world,
        "run.seed": seed,
        "run.journal": args.journal or None,
        "run.capture": False if args.no_capture else None,
        "run.capture_limit": args.capture_limit,
        "mininet.cli": args.cli or None,
    }
    given = {key: value for key, value in options.items() if value is not None}
    return scenarios.load(args.scenario, args.values, given)


def _load(args: Arguments, seed: int | None) -> Scenario:
    """Load the scenario with the options applied, and print the summaries of its inputs."""
    from roamcast.cli.compiler import automatic
    from roamcast.emulation import central_broker, overview
    from roamcast.topologies.scenario import summary

    scenario = _read(args, seed)
    if scenario.run.world == "sim":
        _refuse_with("world sim", args, "virtual_time", "watch")
    elif args.measure:
        raise UserError(f"--measure: found together with world {scenario.run.world}; use --world sim, or leave it out")
    scenarios.prepare(args.scenario, [scenario], args.allow_commands)
    if args.seeds is None and automatic.build_if_worthwhile(automatic.run_time([scenario])):
        raise Restart
    if not is_quiet():
        movement = [] if (trace := scenario.trace()) is None else [f"Trace: {trace.summary(with_speed=False)}"]
        network = [f"Network: {overview.describe(scenario)}"] if overview.has_measured_input(scenario) else []
        for line in (
            *movement,
            *summary.link_file_summary(scenario),
            *summary.traffic_file_summary(scenario),
            *summary.unmeasured_flow_events(scenario),
            *summary.churn_trace_summary(scenario),
            *summary.outage_summary(scenario),
            *network,
            *central_broker.describe(scenario),
            *summary.overridden_defaults(scenario),
        ):
            print(line, file=sys.stderr if args.json else sys.stdout, flush=True)
    return scenario


def _print_warnings(scenario: Scenario) -> list[Diagnostic]:
    """Print the scenario's warnings, and return them."""
    from roamcast.emulation import runner

    warnings = runner.warnings(scenario)
    for warning in warnings:
        warn(warning)
    return warnings


def _measure(args: Arguments) -> int:
    from roamcast.analysis.io.catalog import flatten
    from roamcast.analysis.report import flow_table
    from roamcast.analysis.report.setup_labels import setup_labels
    from roamcast.analysis.report.text import Summary, window_label
    from roamcast.diagnostics import Diagnostic
    from roamcast.experiments.studies.backends import measure_scenario, unused_keys

    scenario = _load(args, args.seed)
    warnings = _print_warnings(scenario)
    result = measure_scenario(scenario, warnings + unused_keys(scenario))
    numbers = {key: math.nan if value is None else value for key, value in result["numbers"].items()}
    run = scenario.run
    window = window_label(run.window, run.grace, run.deadline)
    title = f"{run.name}: {len(scenario.names)} hosts, {run.duration:g} s, seed {run.seed}; {window}"
    setup = setup_labels(flatten(scenario.model_dump(mode="json", exclude_none=True)))
    diagnostics = list(map(Diagnostic.from_dict, result["diagnostics"]))
    summary = Summary(
        title,
        [numbers],
        diagnostics,
        setup=setup,
        flows=flow_table.cells(result["flows"], dict(enumerate(scenario.names))),
    )
    if args.json:
        print(json.dumps(result), flush=True)
        for warning in summary.warnings:
            warn(warning)
    else:
        print_summary(summary, args.full)
        if summary["delivered"] < summary["expected"]:
            hint("Leave out --measure to learn why events were lost.")
    return 0 if summary.correct else FAILED


def _run_seeds(args: Arguments, text: str) -> int:
    """Sweep the seeds, and print their means."""
    from roamcast import api
    from roamcast.cli.compiler import automatic
    from roamcast.emulation import rundir
    from roamcast.topologies.scenario.study import of_scenario, parse_seeds

    if args.no_analysis:
        raise UserError("--no-analysis: found together with --seeds, which analyses each run as it ends; leave it out")
    _refuse_with("--seeds", args, "watch", "cli")
    try:
        seeds = parse_seeds(text)
    except ValueError as error:
        raise UserError(f"--seeds: {error}") from None
    scenario = _load(args, seeds[0])
    _print_warnings(scenario)
    study = of_scenario(lambda seed: _read(args, seed), text)
    out = args.out or rundir.default_path(scenario.run.name)
    seconds = automatic.run_time([scenario]) if spark_options.is_local(args) else 0
    with progress.for_runs(raw(sys.stderr)) as report:
        results = api.run_seeds(
            study,
            out,
            jobs=args.jobs,
            progress=automatic.building_first(report, seconds, args.jobs),
            allow_commands=args.allow_commands,
            virtual_time=args.virtual_time,
            master=args.master,
            remote=args.remote,
        )
    print(f"The run is in {out}" if len(results) == 1 else f"{len(results)} runs are in {out}")
    if (kept := sum(1 for _ in Path(out).glob("runs/*/manifest.json"))) > len(results):
        print(f"The folder holds {kept} runs. The results cover only the seeds {text}; give all seeds to combine them.")
    return print_results(results, args.full, results.report)


def _run_once(args: Arguments) -> int:
    from roamcast import api, validity
    from roamcast.analysis.quality.run_files import check_fidelity
    from roamcast.diagnostics import warnings
    from roamcast.emulation import rundir
    from roamcast.emulation.realtime import virtual
    from roamcast.emulation.worlds.sim.garbage_collection import manual_gc

    scenario = _load(args, args.seed)
    _print_warnings(scenario)
    out = args.out or rundir.default_path(scenario.run.name, scenario.run.seed)
    if virtual.discards(out):
        raise UserError(f"{out}: would be lost when the guest ends; use the current folder, or `guest run --share DIR`")
    if not args.no_analysis and scenario.run.world == "sim":  # Spark's startup would disturb a real-time run
        api.start_spark(args.master, args.remote)
    if args.no_analysis and scenario.run.world == "sim":
        with manual_gc():
            path = _record(args, scenario, out)
            gc.freeze()  # the process is about to end, which frees the nodes much faster than a collection does
    else:
        path = _record(args, scenario, out)
    manifest: Manifest = json.loads((path / "manifest.json").read_text())
    outcome = manifest["outcome"]
    fidelity = manifest["fidelity"]
    print(_describe_outcome(path, manifest), flush=True)
    if fidelity.get("invalid_because") and outcome != "failed":
        explanation = validity.explain(fidelity["invalid_because"], has_real_devices=bool(fidelity.get("ports")))
        print_error(f"THIS RUN IS NOT VALID: {explanation}. Details: {path / 'manifest.json'}")
    if outcome == "disk_full" and shutil.disk_usage(path).free < MIN_FREE_BYTES:
        print(f"There is no space for a report: free some space, then: roamcast analyse {path}")
    elif args.no_analysis:
        for warning in warnings(check_fidelity(fidelity)):
            warn(warning)
    elif _analyse(args, [path]) == FAILED and outcome == "complete":
        return FAILED
    if outcome == "complete":
        return INVALID if fidelity.get("valid") is False else 0
    return INTERRUPTED if outcome == "interrupted" else FAILED


def _analyse(args: Arguments, paths: list[Path]) -> int:
    from roamcast import analysis

    return print_results(analysis.analyse(paths, notify=info, master=args.master, remote=args.remote), args.full)


def _record(args: Arguments, scenario: Scenario, out: Path) -> Path:
    from roamcast import api

    try:
        with _display(args, scenario, out) as report:
            return api.record(
                scenario,
                out,
                allow_commands=args.allow_commands,
                virtual_time=args.virtual_time,
                progress=report,
                notify=info,
            )
    except OSError as error:
        if error.errno != errno.ELOOP:  # a symlink was planted in the run directory
            raise
        raise UserError(f"{error.filename}: {error.strerror}") from None


def _display(args: Arguments, scenario: Scenario, out: Path) -> AbstractContextManager[Report]:
    if scenario.mininet and scenario.mininet.cli:
        return _mininet_prompt(out)
    stream = raw(sys.stderr)
    return progress.for_hosts(stream, scenario.names) if args.watch else progress.for_run(stream)


@contextmanager
def _mininet_prompt(path: Path) -> Iterator[Report]:
    """Open the prompt at the first progress report of the run in `path`. It closes with the run at the latest."""
    session = threading.Thread(target=_run_prompt, args=(path.absolute(),))

    def report(progress: Progress) -> None:
        if session.ident is None:
            session.start()

    try:
        yield report
    finally:
        if session.ident is not None:
            session.join()


def _run_prompt(path: Path) -> None:
    from roamcast.emulation.worlds.mininet import prompt

    python = [sys.executable, "-P"]
    settings = termios.tcgetattr(0) if os.isatty(0) else None
    subprocess.run([*python, "-m", "roamcast.cli", "exec", str(path), "0", "--", *python, prompt.__file__])
    if settings is not None:
        termios.tcsetattr(0, termios.TCSAFLUSH, settings)
    print()


def _describe_outcome(path: Path, manifest: Manifest) -> str:
    took = f"{manifest['ended']:g} s in {manifest['seconds']:.1f} s"
    if manifest["outcome"] == "disk_full":
        return f"The disk is full ({manifest['reason']}): the run stopped after {took}; its output is kept in {path}"
    if manifest["outcome"] == "interrupted":
        return f"Interrupted: the run stopped after {took}; its records are in {path}"
    if manifest["outcome"] == "failed":
        return f"The run failed after {took}: {with_flags(str(manifest['reason']))}; its records are in {path}"
    return f"Ran {took}; recorded in {path}"
