"""`roamcast explain`: print the trace of an event or the diagram of a disruption, or list some of these."""

import argparse
import shlex
from collections.abc import Sequence
from typing import TYPE_CHECKING

from roamcast.cli.console import hint, info, print_lines, warn
from roamcast.cli.errors import UserError
from roamcast.cli.results import add_where, parse_conditions

if TYPE_CHECKING:
    from roamcast.analysis.io.catalog import RunSummary
    from roamcast.analysis.sequences.replacements import History, Row

HELP = "show each transmission of an event, or the messages of a disruption, a repair or a handoff"
MAX_LOSSES = 20
MAX_SLOW = 5
MAX_DISRUPTIONS = 5  # The overview lists this many, and as many interruptions.
MAX_STUDY_DISRUPTIONS = 20
MAX_EVENTS = 20  # A diagram is followed by this many lost or delayed events.


class Arguments(argparse.Namespace):
    path: str
    subject: str | None
    run_id: str | None
    where: list[str]
    seed: int | None


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("path", metavar="PATH", help="a run directory, a study or a warehouse")
    subject = parser.add_argument(
        "subject",
        metavar="[ID]",
        help="an event such as 2.1.46 (publisher.epoch.number), disruption-3, repair-3 or handoff-3; `disruptions`, "
        "`interruptions`, `repairs` and `handoffs` list all of these; by default, the budget and the worst are listed",
    )
    subject.required = False  # with nargs="?", it could not follow an option
    parser.add_argument("--run", dest="run_id", metavar="RUN_ID", help="the run of a study, by its `run_id`")
    add_where(parser)
    parser.add_argument("--seed", type=int, metavar="N", help="with --where, the run of that setting with this seed")
    parser.epilog = "A simulated run whose records are gone is simulated again, into the folder runs."


def run(args: Arguments) -> int:
    from roamcast import analysis
    from roamcast.analysis.errors import file_errors
    from roamcast.analysis.report import sequence_text, trace_text
    from roamcast.analysis.sequences.replacements import KINDS
    from roamcast.analysis.tracing import lookup

    wanted = parse_conditions(args.where)
    if args.run_id is not None:
        wanted["run_id"] = {args.run_id}
    if args.seed is not None:
        wanted["run.seed"] = {str(args.seed)}
    runs = analysis.analyse(args.path, reports=False, notify=info).where(wanted).runs
    if len(runs) > 1:
        _print_worst(runs, args)
        return 0
    path = shlex.join([args.path, "--run", runs[0].run_id] if wanted else [args.path])
    runs = [_with_records(runs[0])]
    tables = lookup.tables_of(runs)
    with file_errors(tables.root):
        if args.subject is None:
            _print_overview(runs, path)
        elif args.subject.removesuffix("s") == "disruption":
            _print_disruptions(_history(runs), path)
        elif args.subject.removesuffix("s") == "interruption":
            _print_interruptions(_history(runs))
        elif args.subject.removesuffix("s") in KINDS:
            _print_replacements(_history(runs), args.subject.removesuffix("s"), path)
        elif args.subject.startswith("disruption"):
            _print_disruption(_history(runs), args.subject)
        elif args.subject.startswith(KINDS):
            _print_replacement(_history(runs), args.subject)
        else:
            trace = lookup.find_trace(runs, args.subject)
            print_lines(trace_text.format_trace(trace, lookup.outcomes_of(tables, args.subject), _names(runs)))
            print_lines(sequence_text.describe_waits(lookup.waits_of(tables, args.subject), _names(runs)))
    return 0


def _with_records(run: RunSummary) -> RunSummary:
    if run.path and not run.study and run.path.is_dir():  # without the import of the simulator
        return run
    from roamcast.experiments.studies.repeat import with_records

    run, notes = with_records(run, info)
    for note in notes:
        if note.level == "info":
            info(note.text)
        else:
            warn(note)
    return run


def _print_worst(runs: Sequence[RunSummary], args: Arguments) -> None:
    """List the costliest disruptions of several runs. Raises UserError for a subject that belongs to one run."""
    from roamcast.analysis.comparison.groups import factors, spellings
    from roamcast.analysis.io.earlier_runs import lacking_tables
    from roamcast.analysis.report import sequence_text
    from roamcast.analysis.report.studies import key_labels, worst_disruptions

    first = runs[0]
    keys = key_labels.distinguishing_keys(runs) if factors(runs) else []
    conditions = [word for key in keys for word in ("--where", f"{key}={spellings(first.value(key))[0]}")]
    advice = f"select one with --run {first.run_id}, or with {shlex.join([*conditions, '--seed', str(first.seed)])}"
    if args.subject not in (None, "disruption", "disruptions"):
        raise UserError(f"found {len(runs)} runs, and {args.subject} belongs to one; {advice}")
    if warning := worst_disruptions.earlier_format_warning(runs):
        warn(warning)
    if not (worst := worst_disruptions.find(runs, MAX_STUDY_DISRUPTIONS)):
        is_unknown = any("disruptions" in lacking_tables(run.marker) for run in runs)
        finding = "were stored without the table disruptions" if is_unknown else "had no disruption in their windows"
        print(f"The {len(runs)} runs {finding}; {advice}")
        return
    if warning:
        print(f"Disruptions of {len(runs)} runs, by their losses at hosts that stayed up, and then by their delays:")
    else:
        print(f"The costliest disruptions of {len(runs)} runs:")
    for one in worst:
        [line] = sequence_text.format_disruptions([one.row], _names([one.run]))
        print_lines([f"{one.run.run_id}  {one.run}", line])
    hint(f"For a sequence diagram: {worst[0].command(args.path)}")


def _names(runs: Sequence[RunSummary]) -> dict[int, str]:
    return dict(enumerate(runs[0].keys.get("hosts.names", ())))


def _history(runs: Sequence[RunSummary]) -> History:
    from roamcast.analysis.io.run import read
    from roamcast.analysis.sequences.replacements import History
    from roamcast.analysis.tracing.lookup import tables_of

    tables = tables_of(runs)
    start, end = (tables.marker() or {})["summary"]["window"]  # A killed run's scenario does not have it.
    return History(read(runs[0].path or ""), tables, (start, end))


def _print_overview(runs: Sequence[RunSummary], path: str) -> None:
    from roamcast.analysis.report import trace_text
    from roamcast.analysis.tracing import sample

    history = _history(runs)
    lost, lost_count = sample.sample_losses(history.tables, MAX_LOSSES)
    slow = sample.slowest_deliveries(history.tables, MAX_SLOW)
    print_lines(trace_text.format_candidates(lost, lost_count, slow, _names(runs)))
    _print_interruptions(history, MAX_DISRUPTIONS)
    _print_budget(history)
    _print_disruptions(history, path, MAX_DISRUPTIONS)
    if lost or slow:
        hint(f"Add an event's id for its transmissions: roamcast explain {path} {[*lost, *slow][0]['event']}")


def _print_interruptions(history: History, limit: int | None = None) -> None:
    """List the interruptions, or the first `limit`, with the longest first."""
    from roamcast.analysis.report.text import format_duration, format_seconds

    rows = history.tables.read("interruptions").sort_by([("seconds", "descending")]).to_pylist()
    listed = rows[:limit]
    part = f"of which the {limit} longest" if len(listed) < len(rows) else "the longest first"
    lines = [f"Interruptions ({len(rows):,}, {part}):" if rows else "No flow was interrupted."]
    for row in listed:
        duration = format_duration(row, "seconds")
        flow = f"from host {history.name(row['source'])} to {row['client']} at host {history.name(row['node'])}"
        spacing = f", with an event every {format_seconds(row['resolution'])}" if row["resolution"] else ""
        during = f"; during {row['disruption']}" if row["disruption"] else ""
        pairs = f"{row['lost_pairs']:,} lost, {row['delayed_pairs']:,} held up"
        lines.append(f"  {row['began']:7.2f} s  for {duration:>7}  {flow}{spacing}; pairs: {pairs}{during}")
    print_lines(lines)


def _print_budget(history: History) -> None:
    """List the causes that have a loss or a delay, and name those that the run does not show."""
    from roamcast.analysis.definitions.reasons import CAUSES, reason_name
    from roamcast.analysis.report.text import format_seconds

    rows = history.tables.read("budget").to_pylist()
    if not (costly := [row for row in rows if row["lost_pairs"] or row["delay_seconds"]]):
        return
    print(f"{'Budget:':<17} {'lost':>7} {'held up':>8} {'delay':>9}")
    for row in costly:
        lost, delayed = ("-" if row[key] is None else f"{row[key]:,}" for key in ("lost_pairs", "delayed_pairs"))
        delay = "-" if row["delay_seconds"] is None else format_seconds(row["delay_seconds"])
        print(f"  {reason_name(row['part']):<15} {lost:>7} {delayed:>8} {delay:>9}  {CAUSES[row['part']]}")
    if untold := [reason_name(row["part"]) for row in rows if row["lost_pairs"] is None]:
        print(f"  This run cannot show: {', '.join(untold)}.")


def _print_disruptions(history: History, path: str, limit: int | None = None) -> None:
    """List the disruptions, or the first `limit`, with the costliest first."""
    from roamcast.analysis.report import sequence_text
    from roamcast.analysis.tracing import sample

    if not (rows := sample.costliest_disruptions(history.tables)):
        print("The run had no disruption.")
        return
    listed = rows[:limit]
    order = "the costliest first" if sample.costliest(rows) else "none with an avoidable cost"
    part = f"{order}; {limit} of them" if len(listed) < len(rows) else order
    print_lines([f"Disruptions ({len(rows):,}, {part}):", *sequence_text.format_disruptions(listed, history.run.hosts)])
    rest = ", or `disruptions` for all" if len(listed) < len(rows) else ""
    hint(f"Add a disruption's id for its sequence diagram{rest}: roamcast explain {path} {rows[0]['id']}")


def _print_replacements(history: History, kind: str, path: str) -> None:
    from roamcast.analysis.report import sequence_text

    if not (found := [one for one in history.replacements if one.kind == kind]):
        print(f"No {kind} happened.")
        return
    counted = [one for one in found if one.number]
    outside = len(found) - len(counted)
    rest = f" in the measured window, and {outside:,} outside it" if outside else ""
    print(f"{kind.capitalize()}s ({len(counted):,}{rest}):")
    print_lines(sequence_text.format_replacements(found, history.run.hosts))
    if example := counted[0].id if counted else found[0].disruption:
        hint(f"Add an id for its sequence diagram: roamcast explain {path} {example}")


def _print_disruption(history: History, name: str) -> None:
    from roamcast.analysis.errors import AnalysisError
    from roamcast.analysis.report import sequence_text
    from roamcast.analysis.sequences.activities import find_activities
    from roamcast.analysis.sequences.diagram import build_diagram
    from roamcast.analysis.sequences.replacements import of_disruption

    if not (rows := history.rows("disruptions", "id", name)):
        last = len(history.tables.read("disruptions", ["id"])) - 1
        advice = f"give an id from disruption-0 to disruption-{last}"
        raise AnalysisError(f"{name}: no such disruption happened in {history.run.path}; {advice}")
    diagram = build_diagram(history, rows[0], find_activities(history, of_disruption(history, name)))
    heading = f"Disruption {name.removeprefix('disruption-')}: {sequence_text.title(rows[0], history.run.hosts)}"
    print_lines([heading, *sequence_text.format_diagram(diagram, history.run.hosts)])
    _print_facts(history, rows[0])


def _print_replacement(history: History, name: str) -> None:
    from roamcast.analysis.report import sequence_text
    from roamcast.analysis.sequences.activities import find_activities
    from roamcast.analysis.sequences.diagram import build_part
    from roamcast.analysis.sequences.replacements import find_replacement

    names = history.run.hosts
    replacement = find_replacement(history, name)
    diagram = build_part(history, replacement, find_activities(history, [replacement]))
    title = sequence_text.replacement_title(replacement, names)
    heading = f"{replacement.kind.capitalize()} {replacement.number}: {title}"
    print_lines([heading, *sequence_text.format_diagram(diagram, names)])
    if row := diagram.disruption:
        print_lines([f"{'part of':<12} {row['id']}: {sequence_text.title(row, names)}"])
        _print_facts(history, row)


def _print_facts(history: History, disruption: Row) -> None:
    """Print a disruption's times and costs, and the events that it lost or delayed."""
    from roamcast.analysis.report import sequence_text
    from roamcast.analysis.sequences.replacements import of_disruption
    from roamcast.analysis.tracing import sample

    names = history.run.hosts
    steps = of_disruption(history, disruption["id"])
    losses = sample.losses_by_disruption(history.tables)[disruption["id"]]
    causes = sample.losses_by_disruption(history.tables, "part")[disruption["id"]]
    facts = sequence_text.facts(disruption, losses, names, steps, causes)
    print_lines(f"{name:<12} {value}" for name, value in facts)
    events = sequence_text.describe_events(sample.pairs_of(history.tables, disruption["id"]), names, MAX_EVENTS)
    print_lines(f"  {line}" for line in events)
