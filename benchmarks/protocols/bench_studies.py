"""Writes a figure and a table of docs/results/studies.md, with the two commands that the page shows.

The README shows the figure of pause-time too, and gets its caption.

    python -m benchmarks.protocols.bench_studies {filters | pause-time} [--study DIR]

Without --study, this first sweeps the shipped study into studies/NAME, or resumes that sweep.
"""

from __future__ import annotations

import argparse
import re
import shlex
import shutil
from collections.abc import Iterator, Mapping
from pathlib import Path

import roamcast
from benchmarks import measured
from roamcast.analysis import Results
from roamcast.analysis.metrics.registry import BY_KEY
from roamcast.analysis.report.text import format_estimate
from tests.support import pages
from tests.support.command import ROOT, here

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


def write_caption(name: str, description: str, seeds: int, keys: Mapping[str, object]) -> None:
    """Replace the README's image of a study, and the line below it. `keys` are those of one of its runs."""
    figure = f"docs/results/figures/studies/{name}.svg"
    caption = (
        f"Each point is the mean of {seeds} runs with {keys['hosts.count']} hosts. A run lasts "
        f"{keys['run.duration']:g} s, including {keys['run.warm_up']:g} s of warm-up."
    )
    readme = ROOT / "README.md"
    pattern = rf"!\[.*\]\({re.escape(figure)}\)\n\nEach point .*"
    text, count = re.subn(pattern, f"![{description}]({figure})\n\n{caption}", readme.read_text(encoding="utf-8"))
    assert count == 1, f"README.md has no caption below {figure}"
    readme.write_text(text, encoding="utf-8")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=STUDIES)
    parser.add_argument("--study", type=Path, help="the folder of a finished sweep")
    args = parser.parse_args()
    default = f"studies/{args.name}"
    folder = (args.study or ROOT / default).resolve()
    stamp = measured.stamp(load=False)
    sweep, plot = next(block for block in pages.blocks(PAGE, "sh") if default in block).splitlines()
    for command in [plot] if args.study else [sweep, plot]:
        done = here(*(folder if word == default else word for word in shlex.split(command)[1:]), cwd=ROOT)
        assert done.returncode == 0, done.stderr
    figure = f"figures/studies/{args.name}.svg"
    shutil.copyfile(folder / "figure-panels.svg", pages.DOCS / "results" / figure)
    results = roamcast.load(folder)
    description, tabulate = STUDIES[args.name]
    header, *rows = tabulate(results)
    table = "".join(f"| {' | '.join(row)} |\n" for row in [header, ["---"] * len(header), *rows])
    seeds = len({run.seed for run in results.runs})
    stamp += f"The runs were recorded by version {results.runs[0].version}, with {seeds} seeds per point.\n"
    text = f"{stamp}\n![{description}]({figure})\n\n{table}"
    measured.write(pages.DOCS / PAGE, f"benchmarks/protocols/bench_studies.py {args.name}", text)
    if args.name == "pause-time":
        write_caption(args.name, description, seeds, results.runs[0].keys)


if __name__ == "__main__":
    main()
