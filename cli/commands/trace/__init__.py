"""`roamcast trace`: generate, inspect, convert and plot trace files, and list their contacts."""

import argparse
import math
import sys
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast.cli.arguments import number
from roamcast.cli.commands.trace import generate, text
from roamcast.cli.console import print_error
from roamcast.cli.errors import UserError
from roamcast.util import csv_export

if TYPE_CHECKING:
    from roamcast.mobility import Movement
    from roamcast.mobility.statistics import Legs, Network

HELP = "generate, inspect, convert or plot a mobility trace, or list its contacts"
ACTIONS = {
    "inspect": "print a trace's statistics, cleaning and warnings",
    "convert": "write a trace in another format, and print what is lost",
    "contacts": "print when each pair of hosts meets and parts, as CSV",
    "plot": "draw paths, degree, partitions and link durations as SVG, PDF and PNG",
    "generate": "write the movement of a mobility model as a trace, or as a family of traces for a study",
}


class Arguments(generate.Arguments):
    action: str
    source: Path
    format: str | None
    range: float | None
    to: str | None
    sample: float | None
    out: Path


def add_arguments(parser: argparse.ArgumentParser) -> None:
    actions = parser.add_subparsers(dest="action", required=True, metavar="ACTION", parser_class=type(parser))
    parsers = {
        name: actions.add_parser(name, help=description, description=description)
        for name, description in ACTIONS.items()
    }
    try:
        generate.add_model(parsers["generate"])
    except ModuleNotFoundError:  # help must work before the set-up; `run` names the missing package
        for subparser in parsers.values():
            subparser.add_argument(
                "arguments",
                nargs=argparse.REMAINDER,
                help="see docs/how-to/simulate/traces.md; listed here after set-up",
            )
        return
    _add_range(parsers["generate"])
    for name in ("inspect", "convert", "contacts", "plot"):
        _add_source(parsers[name])
    for name in ("convert", "generate"):
        _add_target(parsers[name])
    parsers["plot"].add_argument(
        "--out", type=Path, default=Path(), metavar="DIR", help="folder for the figures (default: .)"
    )


def _add_target(parser: argparse.ArgumentParser) -> None:
    from roamcast.mobility import FORMATS

    parser.add_argument("target", type=Path, metavar="OUTPUT", help="file to write; .gz or .xz compresses it")
    parser.add_argument(
        "--to",
        choices=[name for name, format in FORMATS.items() if format.write],
        metavar="FORMAT",
        help="format to write (default: by the output's name): %(choices)s",
    )
    parser.add_argument(
        "--sample",
        type=number(0.001, 1e9, "seconds"),
        metavar="SECONDS",
        help="time between written positions, for formats with a fixed step (default: 1)",
    )


def _add_range(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--range", type=number(0.001, 1e9, "meters"), metavar="METERS", help="radio range, to find contacts"
    )


def _add_source(parser: argparse.ArgumentParser) -> None:
    from roamcast.mobility import FORMATS
    from roamcast.mobility.io.options import flags

    parser.add_argument("source", type=Path, metavar="FILE", help="trace file, or a folder with a file per host")
    _add_range(parser)
    group = parser.add_argument_group("how to read the trace (as in a scenario's [mobility] table)")
    group.add_argument(
        "--format", choices=list(FORMATS), metavar="FORMAT", help="its format (default: by content): %(choices)s"
    )
    for flag in flags():
        group.add_argument(
            text.flag(flag.name),
            default=argparse.SUPPRESS,
            type=flag.type,
            choices=flag.choices,
            nargs=flag.nargs,
            help=flag.help,
        )


def run(args: Arguments) -> int:
    """Run the action and return 0, also after warnings. Raises UserError if a trace cannot be read or written."""
    from roamcast.mobility import TraceError

    actions = {"inspect": _inspect, "convert": _convert, "contacts": _contacts, "plot": _plot, "generate": _generate}
    try:
        actions[args.action](args)
    except TraceError as error:
        raise UserError(str(TraceError(error.path, error.line, text.with_flags(error.problem)))) from None
    return 0


def _inspect(args: Arguments) -> None:
    from roamcast.mobility import format_of

    movement = _read(args)
    format = args.format or format_of(args.source, vars(args).get("columns"))
    legs, network = _statistics(args, movement)
    paragraphs = (
        text.facts(movement, format, legs, network, args.range),
        [] if movement.is_graph else text.distributions(len(movement), legs, network),
        text.warnings(movement, args.source.name),
        text.scenario(movement, {"trace": str(args.source.absolute()), **_options(args)}, args.range),
    )
    print("\n\n".join("\n".join(lines) for lines in paragraphs if lines))


def _convert(args: Arguments) -> None:
    _write(args, _read(args), args.target, keep=args.source)


def _generate(args: Arguments) -> None:
    if args.origin and args.range:
        raise UserError("--origin: found together with --range, but contacts have no places; leave one of them out")
    family = generate.plan(args)
    movements = [generate.build_movement(args, member) for member in family.members]  # any error comes before a file
    if family.members[0].path == args.target:
        _write(args, movements[0], args.target)
        return
    remarks = []
    for member, movement in zip(family.members, movements, strict=True):
        try:
            member.path.parent.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise UserError(f"{member.path.parent}: cannot be created: {error.strerror}") from None
        remarks += [*text.warnings(movement, args.target.name), *_save(args, movement, member.path)]
        print(f"wrote {member.path}: {movement.summary()}")
    for remark in dict.fromkeys(remarks):
        print(remark)
    print(f"\nTo use the traces in a study:\n\n{generate.study_text(args, family)}")


def _write(args: Arguments, movement: Movement, target: Path, keep: Path | None = None) -> None:
    losses = _save(args, movement, target, keep)
    for line in (*_describe(movement, keep or target), *losses):
        print(line)
    print(f"wrote {target}")


def _save(args: Arguments, movement: Movement, target: Path, keep: Path | None = None) -> list[str]:
    """Write a trace, and return a line for each thing that its format cannot hold."""
    from roamcast import mobility

    try:
        losses = mobility.write(movement, target, args.to, step=args.sample, radius=args.range, keep=keep)
    except mobility.TraceError as error:
        raise UserError(f"{error.path}: {text.with_output_flags(error.problem)}") from None
    return [f"loss: {text.with_flags(str(loss))}" for loss in losses]


def _contacts(args: Arguments) -> None:
    from roamcast.mobility.statistics import period

    movement = _read(args)
    if movement.links is None and args.range is None:
        raise UserError(f"{args.source}: found positions, whose contacts depend on the radio range; give --range")
    start, end = period(movement)
    contacts = movement.contacts(args.range or math.inf, start, end)
    if (start, end) != (0, movement.duration):
        print_error(f"note: contacts are listed from {start:.15g} to {end:.15g} s")
    for line in _describe(movement, args.source):
        print_error(line)
    names = movement.names
    csv_export.write(sys.stdout, [("host1", "host2", "start", "end")])
    csv_export.write(sys.stdout, ((names[i], names[j], up, down) for i, j, up, down in contacts.tolist()))


def _plot(args: Arguments) -> None:
    from roamcast.analysis.report import trace_figures
    from roamcast.mobility.io.textfile import base_name

    if not args.out.is_dir():
        raise UserError(f"--out: found {args.out}, which is not a folder; create it, or give another")
    movement = _read(args)
    legs, network = _statistics(args, movement)
    if not legs and not (network and network.hosts.any()):
        raise UserError(f"{args.source}: no host is present for any length of time; give another trace")
    paths = trace_figures.draw(legs, network, args.out / (Path(base_name(args.source.absolute())).stem or "trace"))
    for line in _describe(movement, args.source):
        print(line)
    if network is None:
        print("note: give --range to draw degree, partitions and link durations too")
    for path in paths:
        print(f"wrote {path}")


def _describe(movement: Movement, path: Path) -> list[str]:
    return [f"Trace: {movement.summary()}", *text.warnings(movement, path.name)]


def _options(args: Arguments) -> dict[str, object]:
    """Return the format and the reader options that were given."""
    from roamcast.mobility import Options

    return {name: value for name in ("format", *Options.model_fields) if (value := vars(args).get(name)) is not None}


def _read(args: Arguments) -> Movement:
    from roamcast import mobility

    options = _options(args)
    options.pop("format", None)
    movement = mobility.read(args.source, args.format, **options)
    if movement.links is not None and args.range is not None:
        raise UserError(f"--range: {args.source} is a contact trace, which has no positions; leave the range out")
    return movement


def _statistics(args: Arguments, movement: Movement) -> tuple[Legs | None, Network | None]:
    """Return the legs if there are positions, and the network if there is a range or a contact trace."""
    from roamcast.mobility import statistics

    period = statistics.period(movement)
    if movement.links is not None:
        return None, statistics.network(movement, math.inf, *period)
    legs = statistics.legs(movement, *period)
    return legs if len(legs.host) else None, statistics.network(movement, args.range, *period) if args.range else None
