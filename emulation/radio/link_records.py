"""The records of the radio's links, from which the analysis computes the physical bound and the causes of losses."""

from collections.abc import Callable

from roamcast.topologies.scenario.schema.radio import link_exists, link_is_weak


class LinkRecords:
    """Records when directed links appear and vanish, and when they become weak or strong.

    Attributes:
        up: By sender, the receivers of its links as recorded. A change replaces the set.
        weak: Those of them whose link is weak.
    """

    def __init__(self, hosts: int, record: Callable[..., None]) -> None:
        self.up: list[set[int]] = [set() for _ in range(hosts)]
        self.weak: list[set[int]] = [set() for _ in range(hosts)]
        self._record = record

    def update(self, sender: int, receiver: int, probability: float) -> None:
        """Record any change of a link that a broadcast now crosses with this probability."""
        link = {"from": sender, "to": receiver}
        exists = link_exists(probability)
        if exists != (receiver in self.up[sender]):
            self.up[sender] = self.up[sender] ^ {receiver}
            self._record("radio_up" if exists else "radio_down", **link)
        is_weak = link_is_weak(probability)
        if is_weak != (receiver in self.weak[sender]):
            self.weak[sender] ^= {receiver}
            if exists:
                self._record("radio_weak" if is_weak else "radio_strong", **link)
