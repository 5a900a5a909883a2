"""Writes a figure and a table of docs/results/studies.md, with the two commands that the page shows.

The README shows the figure of contributions too.

    python -m benchmarks.protocols.bench_studies {contributions | filters | group-size | pause-time}

The runs go to studies/NAME, and finished ones are reused.
"""

import argparse
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import roamcast
from benchmarks import measured
from roamcast.analysis import Results
from roamcast.analysis.comparison.compare import DIFFERS
from roamcast.analysis.definitions.registry import BY_KEY
from roamcast.analysis.report.studies import comparison_table, key_labels
from roamcast.analysis.report.text import format_estimate
from tests.support import pages
from tests.support.command import ROOT

PAGE = "results/studies.md"
EFFECT_COLUMNS = {  # by metric: heading, factor and decimals
    "ratio_all": ("Delivery (%)", 100, 2),
    "interruption_time": ("Interrupted, per flow (s)", 1, 2),
    "latency_mean": ("Mean delay (ms)", 1000, 0),
    "airtime_per_delivery": ("Airtime per delivery (µs)", 1e6, 0),
}


def savings(results: Results) -> Iterator[list[str]]:
    """Yield the header and rows of the share of the strawman's bytes that each protocol saves."""
    sent = results.chart("bytes").points.pivot_table("mean", "line", "x", sort=False)
    yield ["Bytes saved against `strawman`", *(f"{count} filters per host" for count in sent)]
    for name, shares in (1 - sent / sent.loc["strawman"]).drop("strawman").iterrows():
        yield [f"`{name}`", *(f"{100 * share:.0f} %" for share in shares)]


def without_pauses(results: Results) -> Iterator[list[str]]:
    """Yield the header and rows of each protocol's metrics at pause time 0."""
    return _by_protocol("Without pauses", results.where(pause=0))


def largest_group(results: Results) -> Iterator[list[str]]:
    """Yield the header and rows of each protocol's metrics with the most subscribers."""
    return _by_protocol("14 subscribers", results.where({"workload.subscribe.count": 14}))


def _by_protocol(heading: str, results: Results) -> Iterator[list[str]]:
    metrics = [BY_KEY[key] for key in ("ratio", "latency_mean", "airtime_per_delivery", "routing_load", "busy_share")]
    yield [heading, *(metric.name for metric in metrics)]
    for label, runs in results.settings().items():
        yield [label, *(format_estimate(runs.summary().estimate(metric.key), metric.form) for metric in metrics)]


def effects(results: Results) -> Iterator[list[str]]:
    """Yield the header, and for each churn the metrics with all mechanisms and the differences that each switch makes.

    The comparison is the default one, so that the marks are those of the study's report.
    """
    yield ["", *(heading for heading, _, _ in EFFECT_COLUMNS.values())]
    metrics = [BY_KEY[key] for key in EFFECT_COLUMNS]
    for baseline, *others in comparison_table.blocks(results.compare().comparisons):
        churn = key_labels.value_text(baseline.group.runs[0], "churn.uptime", results.runs)
        means = [_scaled(metric.key, others[0].difference(metric).left.mean) for metric in metrics]
        yield [f"**all on, {churn if churn.startswith('no') else f'uptime {churn} s'}**", *means]
        for setting in others:
            cells = []
            for row in map(setting.difference, metrics):
                mean, low, high = (_scaled(row.metric.key, value, "+") for value in row.difference[:3])
                cells.append(f"{mean} [{low}, {high}]" + " \\*" * (row.verdict == DIFFERS))
            yield [setting.group.runs[0].value("label"), *cells]


def _scaled(key: str, value: float, sign: str = "") -> str:
    _, factor, digits = EFFECT_COLUMNS[key]
    return f"{factor * value:{sign}z.{digits}f}".replace("-", "\N{MINUS SIGN}").replace("inf", "∞")


STUDIES = {
    "contributions": ("Change in delivery, interruptions and airtime without each mechanism", effects),
    "filters": ("Normalized cost, bytes and airtime against the number of filters", savings),
    "group-size": ("Delivery ratio, delay and airtime against the number of subscribers", largest_group),
    "pause-time": ("Delivery ratio, delay and airtime against pause time", without_pauses),
}


def write_section(name: str, folder: Path, stamp: str) -> None:
    """Copy the figure of a finished study, and write its table."""
    figure = f"figures/studies/{name}.svg"
    [panels] = folder.glob("figure-panels*.svg")
    shutil.copyfile(panels, pages.DOCS / "results" / figure)
    results = roamcast.load(folder)
    description, tabulate = STUDIES[name]
    header, *rows = tabulate(results)
    seeds = f"Each point has {len({run.seed for run in results.runs})} seeds."
    text = f"{seeds}\n\n![{description}]({figure})\n\n{measured.table(header, rows)}"
    text = measured.with_provenance(text, stamp)
    measured.write(pages.DOCS / PAGE, f"benchmarks/protocols/bench_studies.py {name}", text)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", choices=STUDIES)
    args = parser.parse_args()
    stamp = measured.stamp(load=False)
    commands = next(block for block in pages.blocks(PAGE, "sh") if f"studies/{args.name}" in block).splitlines()
    for command in commands:
        subprocess.run([ROOT / "roamcast", *shlex.split(command)[1:]], cwd=ROOT, check=True)
    write_section(args.name, ROOT / "studies" / args.name, stamp)


if __name__ == "__main__":
    main()
