"""A broker that has reached its capacity limits fits a 512 MB Raspberry Pi."""

import json
import re
import subprocess
import sys
from importlib import import_module
from itertools import count, cycle, islice
from pathlib import Path

import pytest

from roamcast.extensions.papers import wire
from roamcast.node.config import NodeConfig
from roamcast.node.core.base import capacity
from roamcast.node.core.link.reliable.channel import MAX_WINDOW
from roamcast.node.core.link.reliable.segment import MAX_SEGMENT_BYTES
from roamcast.node.core.routing.table import batches
from roamcast.node.filters import Constraint, Filter, parse
from roamcast.node.types import LinkId, Peer
from tests.node.support.radio_world import RadioWorld, send_on_link, tree_of

AVAILABLE = 384 << 20  # bytes; the rest of 512 MB is for the operating system


def test_a_quota_counts_entries_values_and_bytes_also_in_its_parent():
    shared = capacity.FilterQuota(capacity.FilterLimit(2, 99, 999))
    first, second = (capacity.FilterQuota(capacity.FilterLimit(9, 3, 40), shared) for _ in range(2))
    small = parse("x = 1")
    first.add(small)
    assert first.exceeded_by(parse("x in [1, 2, 3]")) == ("filter values", 3)
    assert first.exceeded_by(parse("x in [1, 2, 3]"), [small]) is None
    assert first.exceeded_by(parse(f'x = "{"a" * 30}"')) == ("bytes of filters", 40)
    second.add(small)
    assert first.exceeded_by(small) == ("filters", 2)
    second.clear()
    assert first.exceeded_by(small) is None


def test_incomplete_messages_have_a_common_limit(monkeypatch):
    monkeypatch.setattr(capacity, "REASSEMBLY_BYTES", 4096)
    world = tree_of((0, 1))
    send_on_link(world, 0, 1, wire.Event(0, 1, 1, 0.0, 0, {}, bytes(8192)))
    world.run(0.5)
    assert [record["reason"] for record in world.of_kind("link_lost", 1)] == ["overflow"]


class FullBroker:
    """A broker with the default number of links and devices, none of which ever acknowledges."""

    def __init__(self, config):
        defaults = NodeConfig()
        self.world = RadioWorld(1, max_links=defaults.max_links, max_devices=defaults.max_devices, **config)
        self.broker = self.world.brokers[0]
        self.serials = count(1)
        self.reached = set()
        self.world.envs[0].record = lambda kind, **fields: self.reached.add(fields.get("name", kind))
        self.links = [LinkId(0, peer, 1) for peer in range(1, defaults.max_links + 1)]
        for link in self.links:
            self.broker.core.gained(link)
        for device in range(1000, 1000 + defaults.max_devices):
            self.broker.sessions.hop_handlers[wire.Attach](Peer(device, 1), wire.Attach(1, 1, bytes(16), (), ()))
        self.device_links = list(self.broker.sessions.links)
        assert len(self.device_links) == defaults.max_devices

    def filters(self, limit):
        """Yield filters that nearly reach all three limits at once, and share nothing in an index."""
        width = max(limit.encoded_bytes // limit.values - 7, 4)
        while True:
            names = [f"{next(self.serials):0{width}x}" for _ in range(limit.values // limit.entries)]
            yield Filter([Constraint(name[-64:], "=", [7]) for name in names])

    def event(self, source=1):
        """Return an event with the most attributes, which takes far more memory than encoded bytes."""
        return wire.Event(source, 1, next(self.serials), 0.0, 0, {f"{n:02}": 300 + n for n in range(32)}, b"")

    def fill_tables(self):
        broker = self.broker
        limit = capacity.TABLE_FILTERS
        messages = [wire.Sub(part, None) for part in batches(islice(self.filters(limit), limit.entries + 1))]
        wrapped = broker.config.strategy == "wrapped"
        if wrapped:
            messages = [wire.ForTable(number % 2, message) for number, message in enumerate(messages)]
        for link in self.links[: capacity.TABLE_ENTRIES // limit.entries]:
            for message in messages:
                broker.link_message(link, message)
        for number in range(capacity.CLIENTS):
            broker.attach(str(number), print)
        with pytest.raises(ValueError, match="of all clients"):
            for number, one in zip(cycle(range(capacity.CLIENTS)), self.filters(capacity.CLIENT_FILTERS)):
                broker.subscribe(str(number), one)
        with pytest.raises(ValueError, match="advertisements"):
            for one in self.filters(capacity.CLIENT_ADVERTISEMENTS):
                broker.advertise("0", one)
        wanted = islice(self.filters(capacity.SESSION_FILTERS), capacity.SESSION_FILTERS.entries + 1)
        for link, part in zip(cycle(self.device_links), batches(wanted)):
            broker.sessions.link_message(link, wire.Want(part))
        if wrapped:
            broker.routing.older.subscribe(broker.clients.subscriptions() + broker.sessions.subscriptions())

    def fill_event_buffers(self):
        for source in range(2000, 2001 + capacity.SEEN_SOURCES):
            self.broker.link_message(self.links[0], self.event(source))
        for session in self.broker.sessions.by_client.values():
            self.reached.discard("buffer_dropped")
            while "buffer_dropped" not in self.reached:
                session.deliver(self.event(), None)

    def fill_channels(self):
        channels = self.broker.links
        pieces = capacity.REASSEMBLY_BYTES // MAX_SEGMENT_BYTES
        pieces //= len(self.links + self.device_links)
        for link in self.links + self.device_links:
            for sequence in (*range(pieces), *range(pieces + 1, pieces + MAX_WINDOW)):
                fragment = wire.ChannelFragment(((0, link.link_token, sequence),), False, bytes(MAX_SEGMENT_BYTES))
                channels.hop_handlers[wire.ChannelFragment](Peer(link.high, 1), fragment)
        while "queued_bytes" not in self.reached:
            for link in self.links:
                channels.send([link], wire.Publish(self.event()._replace(payload=bytes(16384))))
            self.world.run(0)


def peak_memory():
    return int(re.search(r"VmHWM:\s+(\d+)", Path("/proc/self/status").read_text())[1]) << 10


def main(config):
    import_module("roamcast.node.host.daemon")  # a real node's code counts too
    full = FullBroker(config)
    peaks = []
    for fill in (full.fill_tables, full.fill_event_buffers, full.fill_channels):
        fill()
        full.world.run(0)
        peaks.append(peak_memory())
    print(json.dumps({"peaks": peaks, "reached": sorted(full.reached)}))


@pytest.mark.expensive
@pytest.mark.parametrize("strategy", ["subscription", "leased", "wrapped"])
def test_a_broker_at_all_its_limits_fits_a_raspberry_pi(strategy):
    config = json.dumps({"strategy": strategy, "forwarding": "covering"})  # covering has the most indexes
    command = [sys.executable, "-m", "tests.node.core.base.test_capacity", config]
    result = json.loads(subprocess.check_output(command, cwd=Path(__file__).parents[4]))
    limits = {"wildcard_table_full", "wildcard_link_full", "session_filters", "duplicate_filter_sources"}
    assert limits <= set(result["reached"])
    # Filling the duplicate filter's arrays would take eight million events, so their size is added instead.
    total = result["peaks"][-1] + 2 * capacity.SEEN_EVENTS
    print(f"{total >> 20} MB; peaks after each stage: {[peak >> 20 for peak in result['peaks']]}")
    assert total < AVAILABLE


if __name__ == "__main__":
    main(json.loads(sys.argv[1]))


@pytest.mark.parametrize("unit", capacity.FilterLimit._fields)
def test_a_quota_is_full_exactly_at_each_limit_and_a_removal_or_a_replacement_makes_room(unit):
    one = parse("x in [1, 2, 3]")
    two_filters = capacity.FilterLimit(4, 12, 4 * len(one.key) + 1).divided(2)
    quota = capacity.FilterQuota(capacity.FilterLimit(999, 999, 999)._replace(**{unit: getattr(two_filters, unit)}))
    quota.add(one)
    for _ in range(3):
        assert quota.exceeded_by(one) is None
        quota.add(one)
        assert quota.exceeded_by(one)[1] == getattr(two_filters, unit)
        assert quota.exceeded_by(one, removed=[one]) is None
        quota.remove(one)
