"""`roamcast import`: turn the logs or captures of another system into a run, and analyse it."""

import argparse
from pathlib import Path

from roamcast.cli import spark_options
from roamcast.cli.arguments import add_verbosity, assignments
from roamcast.cli.commands.analyse import add_full, print_results
from roamcast.cli.console import info
from roamcast.cli.errors import UserError

HELP = "make a run of the tables or captures of ns-3, a testbed or another system, and analyse it"
_FILES = {
    "publications": "a table with the columns time, host and id, and optionally destination, bytes and attributes",
    "receptions": "a table with the columns time, host and id, and optionally source",
    "subscriptions": "a table with the column host, and optionally topic or filter, start and end",
    "uptime": "a table of when hosts were up, as for churn.trace",
    "movement": "a trace of positions, as for mobility.trace",
    "contacts": "a contact trace or a table of link quality",
}


class Arguments(argparse.Namespace):
    publications: Path | None
    receptions: Path | None
    captures: Path | None
    subscriptions: Path | None
    subscribers: str | None
    uptime: Path | None
    movement: Path | None
    range: float | None
    contacts: Path | None
    scenario: Path | None
    system: str | None
    seed: int | None
    clocks: str | None
    filter: str | None
    addresses: list[str]
    values: list[str]
    out: Path | None
    no_analysis: bool
    master: str | None
    remote: str | None
    full: bool
    quiet: bool
    verbose: bool


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.epilog = "exit codes: 0 done; 1 the imported system violated safety; 2 nothing was imported"
    for name, meaning in _FILES.items():
        parser.add_argument(f"--{name}", type=Path, metavar="FILE", help=meaning)
    parser.add_argument(
        "--captures",
        type=Path,
        metavar="DIR",
        help="in place of publications and receptions, a folder with a capture for each host, such as ann.pcap",
    )
    parser.add_argument(
        "--subscribers", metavar="HOSTS", help="in place of subscriptions, the hosts that wanted everything: a,b or all"
    )
    parser.add_argument("--range", type=float, metavar="M", help="the radio's range in the movement, for the bound")
    parser.add_argument(
        "--scenario",
        type=Path,
        metavar="FILE",
        help="a scenario that the experiment has followed; it gives the hosts, the network and the measured window",
    )
    parser.add_argument("--system", metavar="NAME", help="what ran, for reports and comparisons")
    parser.add_argument("--seed", type=int, metavar="N", help="the number of this repetition (default: 1)")
    parser.add_argument(
        "--clocks",
        choices=("shared", "separate"),
        help="whether all hosts read one clock (default: separate if times have dates or contradict each other)",
    )
    parser.add_argument("--filter", metavar="TEXT", help='count only matching publications, such as "port = 5001"')
    parser.add_argument(
        "--address",
        dest="addresses",
        action="append",
        default=[],
        metavar="HOST=IP",
        help="an address of a host whose capture does not show it; may be repeated",
    )
    parser.add_argument(
        "--set",
        dest="values",
        action="append",
        default=[],
        metavar="KEY=VALUE",
        help="set a scenario's key, such as run.deadline=2 or imported.reference=ann; may be repeated",
    )
    parser.add_argument("--out", type=Path, metavar="DIR", help="the run directory to create (default: in runs/)")
    parser.add_argument("--no-analysis", action="store_true", help="only write the run directory")
    add_full(parser)
    spark_options.add_arguments(parser)
    add_verbosity(parser)


def run(args: Arguments) -> int:
    from roamcast import analysis, api

    if not args.no_analysis:
        spark_options.check(args)
    names = (*_FILES, "captures", "range", "system", "seed", "clocks", "filter")
    options = {name: getattr(args, name) for name in names}
    options["subscribers"] = args.subscribers and [name.strip() for name in args.subscribers.split(",")]
    options["addresses"] = _addresses(args.addresses) or None
    values = assignments(args.values, "run.deadline=2")
    path = api.record_import(args.scenario, options, values, args.out, info)
    print(f"The run is in {path}", flush=True)
    if args.no_analysis:
        return 0
    return print_results(analysis.analyse(path, notify=info, master=args.master, remote=args.remote), args.full)


def _addresses(texts: list[str]) -> dict[str, list[str]]:
    addresses: dict[str, list[str]] = {}
    for text in texts:
        host, equals, address = text.rpartition("=")
        if not equals:
            raise UserError(f"--address: found {text!r}; give HOST=IP, such as ann=10.0.0.1")
        addresses.setdefault(host, []).append(address)
    return addresses
