"""The tables and figures that docs/results shows of each evaluation, and their Markdown."""

from __future__ import annotations

import tomllib
from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from roamcast.analysis import AnalysisError
from roamcast.emulation.reproduction.evaluation import Evaluation, Figure, Panel
from roamcast.emulation.reproduction.points import Swept, Tables, mean
from roamcast.emulation.reproduction.runner import Outcome
from roamcast.emulation.reproduction.verdicts import Verdict, format_point
from roamcast.emulation.studies import store
from roamcast.emulation.studies.engine import Params, Result
from tests.bench import measured

VERDICT_COLUMNS = ("source", "claim", "measured", "verdict")


class Page(NamedTuple):
    """The content of a measured block besides the verdicts. Figures and tables are named by their panels."""

    figures: tuple[str, ...] = ()
    tables: dict[str, int] = {}  # with the number of decimals
    seeds: int = 30
    max_seeds: dict[Figure, int] = {}  # for figures that would otherwise use up the time
    extra_runs: Callable[[int], list[Params]] = lambda seed: []  # runs that no panel needs
    extra_tables: dict[str, Callable[[Path, int], str]] = {}  # by page; from the results folder and the seed count
    points: dict[str, tuple[Swept, ...]] = {}  # by swept parameter: the values to run, unless --all-points is given
    series: dict[Figure, tuple[str, ...]] = {}  # by figure or panel: the curves to run, likewise
    file: str = ""  # the stem of the Markdown file; by default the evaluation's name
    verdict_file: str = ""  # a CSV file for all verdicts; the page then lists only the claims that differ


def restrict(evaluation: Evaluation, page: Page) -> Evaluation:
    """Return the evaluation with only the page's curves and points."""
    panels = []
    for panel in evaluation.panels:
        name, values = panel.sweep
        points = tuple(x for x in values if x in page.points.get(name, values))
        names = page.series.get(panel.name, page.series.get(panel.figure))
        if series := tuple(one for one in panel.series if names is None or one.name in names):
            panels.append(panel._replace(sweep=(name, points), series=series))
    return replace(evaluation, panels=tuple(panels))


def figures_by_seeds(evaluation: Evaluation, page: Page, seeds: int) -> dict[int, list[Figure]]:
    """Group the figures by their number of seeds, which is at most `seeds`."""
    groups: dict[int, list[Figure]] = {}
    for figure in evaluation.figures:
        groups.setdefault(min(seeds, page.max_seeds.get(figure, seeds)), []).append(figure)
    return groups


def sorted_verdicts(evaluation: Evaluation, page: Page, outcomes: dict[int, Outcome]) -> list[Verdict]:
    """Return the block's verdicts in the order of the claims."""
    verdicts = [verdict for each in outcomes.values() for verdict in each.verdicts]
    sources = [source for source, _, _ in evaluation.claims]
    verdicts.sort(key=lambda verdict: sources.index(verdict.figure))
    return verdicts


def blocks(evaluation: Evaluation, page: Page, outcomes: dict[int, Outcome]) -> dict[str, str]:
    """Return the measured blocks by the name of their page. `outcomes` is keyed by the number of seeds."""
    panels = {panel.name: panel for panel in evaluation.panels}
    seeds = max(outcomes)
    outcome = outcomes[seeds]
    parts = []
    if page.points:
        sweeps = "; ".join(f"`{name}` {', '.join(map(str, values))}" for name, values in page.points.items())
        parts.append(f"Only these points were run: {sweeps}.\n")
    for count, figures in figures_by_seeds(evaluation, page, seeds).items():
        label = f"Figures {', '.join(map(str, figures))}. " if len(outcomes) > 1 else ""
        parts.append(label + _summary(outcomes[count].tables, count))
    for name in dict.fromkeys([*page.tables, *page.figures]):
        if name in page.tables:
            count = min(seeds, page.max_seeds.get(panels[name].figure, seeds))
            parts.append(_panel_table(panels[name], outcomes[count].tables, page.tables[name]))
        if name in page.figures:
            parts.append(f"![{panels[name].title}](figures/{evaluation.name}/{name}.svg)\n")
    verdicts = sorted_verdicts(evaluation, page, outcomes)
    counts = Counter(verdict.verdict for verdict in verdicts)
    parts.append(f"Verdicts: {', '.join(f'{count} {name}' for name, count in counts.most_common())}.\n")
    if page.verdict_file:
        parts.append(f"Of [all claims]({page.verdict_file}), these differ:\n")
        parts.append(measured.table(VERDICT_COLUMNS[:-1], [row[:-1] for row in verdicts if row.verdict == "differs"]))
    else:
        parts.append(measured.table(VERDICT_COLUMNS, verdicts))
    by_page = {page.file or evaluation.name: parts}
    for name, table in page.extra_tables.items():
        by_page.setdefault(name, []).append(table(outcome.page.parent / "results", seeds))
    return {name: "\n".join(parts) for name, parts in by_page.items()}


def _summary(tables: Tables, seeds: int) -> str:
    text = f"Seeds per point: {seeds}; {tables.runs:,} runs"
    if tables.compared:
        text += f"; {tables.wrong:,} wrong table entries"
    if tables.other_code:
        text += f"; {tables.other_code:,} runs from an earlier commit"
    text += ".\n"
    if tables.unsafe:
        text += f"**{tables.unsafe:,} runs violate safety.**\n"
    return text


def _panel_table(panel: Panel, tables: Tables, digits: int) -> str:
    values = panel.sweep[1]
    rows = [
        [f"`{series.name}`", *(format_point(tables.at(panel.name, series.name, x), digits) for x in values)]
        for series in panel.series
    ]
    return f"**{panel.title}**: {panel.ylabel}\n\n" + measured.table((panel.xlabel, *values), rows)


def _read(folder: Path, params: Params) -> Result:
    result = store.read(path := folder / f"{store.key(params)}.json")
    if "failed" in result or result.get("wrong"):
        raise AnalysisError(f"{path}: {result.get('failed', 'the run left wrong tables')}")
    return result


# ---- planned: exchanges under all events, where the evaluation publishes a sample
EXCHANGES = 10
FULL_RATE_RUNS = {
    name: {"algorithm": algorithm, "events": "all", "exchanges": EXCHANGES, "exchanges.seed": 1}
    for algorithm, name in (
        ("strawman", "strawman"),
        ("none", "planned, no order"),
        ("fifo", "planned, FIFO-publisher order"),
        ("causal", "planned, causal order"),
    )
}


def _full_rate_table(folder: Path, seeds: int) -> str:
    rows = []
    for name, params in FULL_RATE_RUNS.items():
        exchanges = _read(folder, params)["exchanges"]
        total = {key: sum(exchange[key] for exchange in exchanges) for key in exchanges[0]}
        counts = [f"{total[key]:,}" for key in ("due", "lost", "duplicates", "misordered", "queued")]
        rows.append([name, *counts, f"{1000 * total['waited'] / total['queued']:.0f} ms" if total["queued"] else ""])
    heading = "algorithm", "deliveries due", "lost", "duplicates", "out of order", "events queued", "mean wait"
    return (
        f"The first {EXCHANGES} exchanges of seed 1, with all events. The last row is judged by causal order, the "
        f"others by FIFO-publisher order.\n\n{measured.table(heading, rows)}"
    )


# ---- layered: colored trees over radio
RADIO_NODES = {
    "MAODV": {"strategy": "subscription"},
    "MAODV with `backfill_window = 0`": {"strategy": "subscription", "backfill_window": 0},
    "colored, as above": {"tree": "colored", "strategy": "colored", "diameter": 11, "refresh": 3, "lease": 10},
}
RADIO_COLUMNS = {  # heading -> metric, factor, decimals
    "delivered, % of what was reachable": ("ratio_to_bound", 100, 1),
    "tree links lost": ("links_lost", 1, 1),
    "bytes per host and second": ("bytes_per_host_second", 1, 0),
}


def _radio_run(node: Params, seed: int) -> Params:
    park = tomllib.loads((measured.ROOT / "topologies/park-12.toml").read_text())
    park["run"].pop("seed", None)
    return park | {"node": node, "workload.payload": 0, "run.seed": seed}


def _radio_table(folder: Path, seeds: int) -> str:
    rows = []
    for name, node in RADIO_NODES.items():
        runs = [_read(folder, _radio_run(node, seed))["numbers"] for seed in range(1, seeds + 1)]
        cells = [
            format_point(mean([factor * run[metric] for run in runs]), digits)
            for metric, factor, digits in RADIO_COLUMNS.values()
        ]
        rows.append([name, *cells])
    table = measured.table(("tree and routing", *RADIO_COLUMNS), rows)
    return f"`topologies/park-12.toml`, {seeds} seeds, with 95% intervals.\n\n{table}"


def _tables(quantity: str, digits: int, *figures: str) -> dict[str, int]:
    return {f"{figure}-{quantity}": digits for figure in figures}


PAGES = {
    "dynamic-topology": Page(
        ("12", "18a", "19a", "21a", "25a", "27a"),
        max_seeds=dict.fromkeys((12, 26), 1) | dict.fromkeys((18, 19, 21, 22, 23, 24, 25), 3),
        points={
            "dispatchers": (50, 100, 200, 500),
            "available": (25, 96, 300),
            "subscribers": (0.05, 0.2, 1.0),
            "rate": (1, 3, 5, 30, 100, 400),
            "unsubscription_timer": (0.09, 0.11, 0.24, 0.26, 0.4),
            "subscription_timer": (0.0, 0.04, 0.06),
            "publish": (1.0, 6.4, 50.0),
        },
        series={"24b": (), "25a": ("timed", "notified", "informed"), "25b": (), "26b": ("event", "informed")},
        verdict_file="data/dynamic-topology.csv",
    ),
    "epidemic": Page(
        tables=_tables("delivery", 1, "large", "loss", "interval", "radio", "once")
        | _tables("bits", 0, "interval")
        | _tables("bytes", 0, "radio", "once"),
        points={
            "loss": (0.1,),
            "rate": (0.67, 12.0),
            "cache_bytes": (8192, 131072),
            "gossip_interval": (0.05, 0.4),
            "available": (18, 280),
            "subscribers": (0.25, 1.0),
            "radio.loss": (0.1,),
        },
        series={
            "interval": ("none", "push", "combined", "push, adaptive"),
            "buffer": ("none", "push"),
            "gossip": ("none", "push"),
            "patterns": ("none", "push", "publisher_pull"),
            "subscribers": ("none", "push", "subscriber_pull"),
            "radio": ("none", "push", "combined", "bound"),
            "once": ("none", "push", "combined", "bound"),
        },
    ),
    "layered": Page(
        ("healing", "delay"),
        extra_runs=lambda seed: [_radio_run(node, seed) for node in RADIO_NODES.values()],
        extra_tables={"self-stabilizing": _radio_table},
        file="self-stabilizing",
        verdict_file="data/layered.csv",
    ),
    "location": Page(),
    "mesh": Page(
        tables=_tables("delivered", 1, "structureless", "semi_probabilistic")
        | _tables("airtime", 2, "structureless", "semi_probabilistic")
    ),
    "mobile": Page(
        ("hosts-airtime", "rate-airtime"),
        {"speed-delivery": 1, "filters-gain": 0, "filters-saved": 0, "hosts-price": 0, "interest-airtime": 2},
        points={"hosts": (25, 50, 100), "speed": (2, 10, 20), "filters": (20, 400), "wanted": (10, 50)},
    ),
    "planned": Page(
        ("4.14", "4.14-packed", "4.15", "4.16"),
        seeds=50,
        extra_runs=lambda seed: list(FULL_RATE_RUNS.values()),
        extra_tables={"exchange": _full_rate_table},
        file="exchange",
        verdict_file="data/planned.csv",
    ),
    "self-optimizing": Page(
        ("5.10", "5.13", "5.15"),
        seeds=50,  # figure 5.12 claims maxima over this many runs
        max_seeds={"5.6": 3, "5.7": 3}
        | dict.fromkeys(("5.10", "5.11", "5.13", "5.14", "5.15", "5.16", "associativity"), 18),
        file="exchange",
        verdict_file="data/self-optimizing.csv",
    ),
    "self-stabilizing": Page(("3.2", "3.3"), verdict_file="data/self-stabilizing.csv"),
}
