"""A drop policy that gives up the event with the least time to live."""

from roamcast.node.parts import DropPolicy


class EarliestExpiry(DropPolicy):
    def choose_victim(self, stored):
        return min(stored, key=lambda event: event.expires_at)


PARTS = {"cache_eviction": {"expiry": {"part": EarliestExpiry, "doc": "drops the event that expires first"}}}
