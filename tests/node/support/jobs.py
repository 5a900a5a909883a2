"""Runs the node's incremental jobs (node/util/workqueue.py) to completion."""

from roamcast.extensions.papers.optimize.zones import measure_overlap


def finished(job):
    """Run a job to completion, and return its result."""
    while True:
        try:
            next(job)
        except StopIteration as end:
            return end.value


def overlap_size(*zones):
    return finished(measure_overlap(*zones))
