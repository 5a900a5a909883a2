"""Jobs that a node runs in slices (node/util/workqueue.py), run at once."""

from __future__ import annotations

from roamcast.node.filters.zones import measure_overlap


def finished(job):
    """The job's answer."""
    while True:
        try:
            next(job)
        except StopIteration as end:
            return end.value


def overlap_size(*zones):
    return finished(measure_overlap(*zones))
