"""The mergers of a set of filters, computed at once."""

from roamcast.node.filters.merging import merge_job


def mergers(filters, cache=None):
    found = {}
    for _ in merge_job(filters, found, {} if cache is None else cache):
        pass
    return found
