"""Writes the figure and the table of interruption times in docs/results/studies.md.

They come from the study `interruptions`, and from one run of its scenario with MQTT over babeld in the world netns.
That needs root, mosquitto, babeld and an idle machine.

    python -m benchmarks.protocols.bench_interruptions

The runs go to studies/interruptions and runs/babeld, and finished ones are reused.
"""

from dataclasses import replace

import roamcast
from benchmarks import measured
from benchmarks.measured import ROOT
from roamcast.analysis import Results
from roamcast.analysis.definitions.registry import BY_KEY
from roamcast.analysis.report import figures
from roamcast.analysis.report.text import format_estimate

PAGE = ROOT / "docs/results/studies.md"
FIGURE = "figures/studies/interruptions.svg"
SCENARIO = ROOT / "topologies/studies/scenarios/moving-flows.toml"
EMULATED = "MQTT over babeld"
COLUMNS = {
    "interruptions": "Interruptions",
    "interruption_median": "Median",
    "interruption_worst": "Longest",
    "interruption_time": "Sum per flow",
    "ratio_to_bound": "Delivery, to the bound",
}


def emulate() -> Results:
    """Return the run with babeld. Exits if the machine disturbed it."""
    folder = ROOT / "runs/babeld"
    if not folder.exists():
        roamcast.record(roamcast.Scenario(SCENARIO, {"run.world": "netns", "middleware.system": "mqtt"}), folder)
    [run] = roamcast.load(folder).runs
    if run.invalid_because:
        raise SystemExit(f"{folder}: not valid, so delete it and try again: {run.invalid_because[0]}")
    return Results([replace(run, setting=EMULATED)])


def write_section(simulated: Results, emulated: Results, stamp: str) -> None:
    """Write the figure and the table."""
    results = Results(simulated.runs + emulated.runs)
    (PAGE.parent / FIGURE).write_bytes(figures.render(results.plot(cdf=True, by="setting", xscale="log"), "svg"))
    rows = []
    for label, runs in (simulated.settings() | {EMULATED: emulated}).items():
        summary = runs.summary()
        cells = [format_estimate(summary.estimate(key), BY_KEY[key].form) for key in COLUMNS]
        rows.append([label, str(len(runs)), *cells])
    table = measured.table(["", "Runs", *COLUMNS.values()], rows)
    text = f"![The distribution of interruption times under five protocols]({FIGURE})\n\n{table}"
    measured.write(PAGE, "benchmarks/protocols/bench_interruptions.py", measured.with_provenance(text, stamp))


def main() -> None:
    stamp = measured.stamp(load=False)
    emulated = emulate()
    write_section(roamcast.sweep("interruptions", ROOT / "studies/interruptions"), emulated, stamp)


if __name__ == "__main__":
    main()
