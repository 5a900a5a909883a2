"""Renders the comparison as Markdown and figures. Every statement is computed from the samples."""

import math
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

import matplotlib
import numpy as np
from matplotlib.figure import Figure

from benchmarks import measured
from benchmarks.which_protocol.design import AXES, CONDITIONS, LABELS, METRICS, PROTOCOLS, SCENARIOS, SYSTEMS
from benchmarks.which_protocol.losses import Means, where_we_lose
from benchmarks.which_protocol.measure import Sample
from roamcast.analysis.comparison.confidence import Estimate, estimate
from roamcast.analysis.definitions.registry import BY_KEY
from roamcast.analysis.report.figures import STYLE
from roamcast.analysis.report.line_styles import protocol_style
from roamcast.analysis.report.text import SAFETY, format_estimate, format_value

STYLE_NAMES = {"tree": "timed", "flooding": "counter_flood", "roamcast": "adaptive"}
FIGURES = "figures/which-protocol"
VALUES = "data/which-protocol.csv"
type Data = Mapping[str, list[Sample]]  # by protocol or system


def render(data: Data, folder: Path) -> str:
    """Return the measured part of the page, and save its figures and their values below `folder`."""
    stamps: dict[str, list[str]] = {}
    for part, samples in data.items():
        for stamp in dict.fromkeys(sample.stamp for sample in samples):
            stamps.setdefault(stamp.rstrip(".\n"), []).append(LABELS[part])
    notes = [f"{stamp} ({', '.join(parts)})." if len(stamps) > 1 else f"{stamp}." for stamp, parts in stamps.items()]
    blocks = []
    if missing := [LABELS[part] for part, samples in data.items() if not samples]:
        blocks.append(f"**Not measured yet:** {', '.join(missing)}.")
    protocols, systems = ({part: data[part] for part in parts if data[part]} for parts in (PROTOCOLS, SYSTEMS))

    blocks += where_we_lose(_means(protocols, CONDITIONS), _means(systems, SCENARIOS))
    if protocols:
        blocks.append("### Speed, density, load and churn")
        for axis in AXES:
            points = {value: axis.condition(value) for value in axis.points}
            blocks.append(_figure(protocols, points, axis.unit, folder, axis.title.lower(), lines=True))
    if systems:
        points = {scenario: scenario for scenario in SCENARIOS}
        blocks += ["### Beside MQTT and Zenoh", _figure(systems, points, "scenario", folder, "system", lines=False)]
    heading = ["condition", "bound", "protocol", *METRICS.values(), "seeds"]
    measured.write_csv(folder / VALUES, heading, [*_results(protocols, CONDITIONS), *_results(systems, SCENARIOS)])
    blocks += [f"The figures' values are in [a table]({VALUES}).", *_validity(data)]
    return measured.with_provenance("\n\n".join(blocks), *notes)


def _by_seed(samples: list[Sample], condition: str, metric: str) -> dict[int, float]:
    valid = (sample for sample in samples if sample.condition == condition and not sample.invalid)
    return {sample.seed: sample.numbers[metric] for sample in valid if not math.isnan(sample.numbers[metric])}


def _estimate(samples: list[Sample], condition: str, metric: str) -> Estimate:
    return estimate(_by_seed(samples, condition, metric).values())


def _means(data: Data, conditions: Iterable[str]) -> Means:
    return {
        (part, condition): {metric: _estimate(samples, condition, metric).mean for metric in METRICS}
        for condition in conditions
        for part, samples in data.items()
    }


def _results(data: Data, conditions: Iterable[str]) -> Iterator[list[object]]:
    for condition in conditions:
        for part, samples in data.items():
            bound = format_value(_estimate(samples, condition, "bound").mean, "share")
            cells = [format_estimate(_estimate(samples, condition, key), BY_KEY[key].form) for key in METRICS]
            yield [condition, bound, LABELS[part], *cells, _estimate(samples, condition, "ratio").runs]


def _validity(data: Data) -> Iterator[str]:
    runs = [(part, sample) for part, samples in data.items() for sample in samples]
    valid = [sample for _, sample in runs if not sample.invalid]
    unsafe = sum(any(sample.numbers[key] for key in SAFETY) for sample in valid)
    yield (
        f"{len(valid)} of {len(runs)} runs are [valid](../concepts/worlds.md#fidelity), "
        f"{sum(sample.attempts > 1 for sample in valid)} of them after a repetition. "
        f"{unsafe or 'None'} violated [safety](../concepts/delivery.md#correctness)."
    )
    for part, sample in runs:
        if sample.invalid:
            yield f"- Left out: {LABELS[part]}, {sample.condition}, seed {sample.seed}: {sample.invalid}."


@matplotlib.rc_context(STYLE | {"svg.fonttype": "none"})
def _figure(data: Data, points: Mapping[str, str], unit: str, folder: Path, name: str, lines: bool) -> str:
    """Draw a panel per metric, and return the Markdown for the image."""
    figure = Figure(figsize=(7.5, 2.8), layout="constrained")
    x = np.arange(len(points))
    styles = []
    for part in data:
        styles.append(protocol_style(STYLE_NAMES.get(part, part), styles))
    for axes, (metric, label) in zip(figure.subplots(1, len(METRICS)), METRICS.items(), strict=True):
        form = BY_KEY[metric].form
        factor, symbol = (1000, "ms") if form == "seconds" else (100, "%")
        all_means = []
        for k, (part, samples) in enumerate(data.items()):
            estimates = [_estimate(samples, condition, metric) for condition in points.values()]
            means, low, high = factor * np.array([(one.mean, *one.interval(form)) for one in estimates]).T
            style = styles[k]._asdict() | ({} if lines else {"linestyle": "none"})
            shift = (0.06 if lines else 0.2) * (k - (len(data) - 1) / 2)
            axes.errorbar(x + shift, means, [means - low, high - means], label=LABELS[part], elinewidth=0.7, **style)
            all_means += [*means[means > 0]]
        if metric == "ratio":
            bound = [factor * _estimate(samples, condition, "bound").mean for condition in points.values()]
            axes.hlines(bound, x - 0.35, x + 0.35, color="0.65", label="physical bound", zorder=1)
        elif form == "seconds" and all_means:  # an interval may reach below zero
            axes.set(yscale="log", ylim=(min(all_means) / 3, max(all_means) * 4))
            axes.yaxis.set_major_formatter("{x:g}")
            axes.yaxis.set_minor_formatter("")
        else:
            axes.set_ylim(bottom=0)
        axes.set(xticks=x, xticklabels=list(points), xlabel=unit, ylabel=f"{label} ({symbol})")
    figure.legend(*figure.axes[0].get_legend_handles_labels(), loc="outside upper center", ncols=4)
    (folder / FIGURES).mkdir(parents=True, exist_ok=True)
    figure.savefig(folder / FIGURES / f"{name}.svg", metadata={"Date": None})
    return f"![Delivery, latency and airtime by {name}]({FIGURES}/{name}.svg)"
