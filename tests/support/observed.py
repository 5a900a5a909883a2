"""Simulates a scenario in memory."""

from collections import defaultdict

from roamcast.analysis.pipeline.streaming import MetricsCollector
from roamcast.emulation.observe import observe


def run(scenario):
    """Return the metrics, and (time, node, fields) by record kind."""
    collector = MetricsCollector(scenario)
    records = defaultdict(list)

    def listen(t, node, kind, fields):
        collector.record(t, node, kind, fields)
        records[kind].append((t, node, fields))

    observe(scenario, listen)
    return collector.metrics(), records
