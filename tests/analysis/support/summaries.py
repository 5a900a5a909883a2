"""Run summaries and study tables with given metrics, for tests of the statistics."""

from itertools import count

from roamcast.analysis.definitions.registry import METRICS
from roamcast.analysis.io import study_table
from roamcast.analysis.io.catalog import RunSummary

_IDS = count()


def samples(values, keys=(), metric="ratio", first_seed=1, **fields):
    """Return one run per value of the metric, with consecutive seeds. A value may also be a dict of metrics."""
    defaults = {"run.world": "sim", "radio.range": 150.0, "node.reconcile": "timed"}
    return [
        RunSummary(
            str(next(_IDS)),
            "park",
            seed,
            defaults | dict(keys) | {"run.seed": seed},
            {item.key: 0.0 for item in METRICS} | (value if isinstance(value, dict) else {metric: value}),
            **fields,
        )
        for seed, value in enumerate(values, first_seed)
    ]


def marker(scenario=(), numbers=(), **fields):
    """Return the content of a commit marker."""
    summary = {"scenario": "park", "world": "sim", "seed": 1, "window": [0, 9], "title": "", "correct": True}
    summary |= {"diagnostics": [], "invalid_because": [], "numbers": dict(numbers)}
    defaults = {
        "summary": summary,
        "scenario": dict(scenario),
        "setting": "",
        "version": "1",
        "commit": "",
        "path": None,
    }
    return defaults | fields


def write_grid(folder):
    """Write and return the table of a study with two protocols, three uptimes and three seeds."""
    rows = [
        study_table.Row(
            f"{label}: uptime={uptime:g}",
            {"node.reconcile": reconcile, "churn.uptime": uptime},
            seed,
            {"ratio": 0.5 + uptime / 1000 + gain * seed, "host_churn": 60 / uptime + seed},
        )
        for label, reconcile, gain in (("old", "timed", 0.01), ("new", "path", 0.02))
        for uptime in (20.0, 30.0, 60.0)
        for seed in (1, 2, 3)
    ]
    table = study_table.Table([study_table.Column(key, "", "", "a key") for key in rows[0].values], rows, "grid")
    study_table.write(folder, table)
    return table


def pause_study():
    """Return the runs of three labeled protocols at three pause times, with two ranges and two seeds."""
    return [
        run
        for index, (label, strategy) in enumerate({"Tree": "subscription", "Flooding": "flood", "Mine": "mine"}.items())
        for pause in (0.0, 30.0, 120.0)
        for radius in (100.0, 200.0)
        for run in samples(
            [
                {
                    "ratio": radius / 400 + seed / 100,
                    "latency_mean": seed * 10.0**-index,
                    "airtime_per_delivery": pause + seed,
                }
                for seed in (1, 2)
            ],
            {"node.strategy": strategy, "node.lease": index, "mobility.pause": [pause, pause], "radio.range": radius},
            setting=f"{label}: pause={pause:g}, range={radius:g}",
        )
    ]
