"""Writes a figure and a table of docs/results/studies.md, with the two commands that the page shows.

The README shows the figure of pause-time too, and gets its caption.

    python -m benchmarks.protocols.bench_studies {filters | pause-time}

The runs go to studies/NAME. That folder must not exist yet, because the sweep's cost is measured too.
"""

from __future__ import annotations

import argparse
import os
import re
import shlex
import shutil
from collections.abc import Iterator

import roamcast
from benchmarks import measured
from benchmarks.processes import measure
from roamcast.analysis import Results
from roamcast.analysis.definitions.registry import BY_KEY
from roamcast.analysis.report.text import format_estimate
from tests.support import pages
from tests.support.command import ROOT

PAGE = "results/studies.md"


def savings(results: Results) -> Iterator[list[str]]:
    """Yield the header and rows of the share of the strawman's bytes that each protocol saves."""
    sent = results.chart("bytes").points.pivot_table("mean", "line", "x", sort=False)
    yield ["Bytes saved against `strawman`", *(f"{count} filters per host" for count in sent)]
    for name, shares in (1 - sent / sent.loc["strawman"]).drop("strawman").iterrows():
        yield [f"`{name}`", *(f"{100 * share:.0f} %" for share in shares)]


def without_pauses(results: Results) -> Iterator[list[str]]:
    """Yield the header and rows of each protocol's metrics at pause time 0."""
    metrics = [BY_KEY[key] for key in ("ratio", "latency_mean", "airtime_per_delivery", "routing_load", "busy_share")]
    yield ["Without pauses", *(metric.name for metric in metrics)]
    for label, runs in results.where(pause=0).settings().items():
        yield [label, *(format_estimate(runs.summary().estimate(metric.key), metric.form) for metric in metrics)]


STUDIES = {
    "filters": ("Normalized cost, bytes and airtime against the number of filters", savings),
    "pause-time": ("Delivery ratio, delay and airtime against pause time", without_pauses),
}


def count_seeds(results: Results) -> int:
    return len({run.seed for run in results.runs})


def write_caption(name: str, description: str, results: Results, minutes: float) -> None:
    """Replace the README's image of a study, and the line below it. `minutes` is the sweep's CPU time."""
    figure = f"docs/results/figures/studies/{name}.svg"
    keys = results.runs[0].keys
    caption = (
        f"Each point is the mean of {count_seeds(results)} runs of {keys['run.duration']:g} s with "
        f"{keys['hosts.count']} hosts. All runs took {minutes:.0f} CPU minutes."
    )
    readme = ROOT / "README.md"
    pattern = rf"!\[.*\]\({re.escape(figure)}\)\n\nEach point .*"
    text, count = re.subn(pattern, f"![{description}]({figure})\n\n{caption}", readme.read_text(encoding="utf-8"))
    assert count == 1, f"README.md has no caption below {figure}"
    readme.write_text(text, encoding="utf-8")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=STUDIES)
    args = parser.parse_args()
    folder = ROOT / "studies" / args.name
    if folder.exists():
        parser.error(f"{folder} exists; move or delete it")
    stamp = measured.stamp(load=False)
    commands = next(block for block in pages.blocks(PAGE, "sh") if f"studies/{args.name}" in block).splitlines()
    os.chdir(ROOT)
    sweep, _ = (measure([ROOT / "roamcast", *shlex.split(command)[1:]]) for command in commands)
    figure = f"figures/studies/{args.name}.svg"
    shutil.copyfile(folder / "figure-panels.svg", pages.DOCS / "results" / figure)
    results = roamcast.load(folder)
    description, tabulate = STUDIES[args.name]
    header, *rows = tabulate(results)
    seeds = f"Each point has {count_seeds(results)} seeds."
    text = f"{seeds}\n\n![{description}]({figure})\n\n{measured.table(header, rows)}"
    text = measured.with_provenance(text, stamp)
    measured.write(pages.DOCS / PAGE, f"benchmarks/protocols/bench_studies.py {args.name}", text)
    if args.name == "pause-time":
        write_caption(args.name, description, results, sweep.cpu["total"] / 60)


if __name__ == "__main__":
    main()
