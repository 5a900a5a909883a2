"""A part's own records, phases and purposes, and what it reads of the channel."""

import json
import math

import numpy as np
import pytest

from roamcast.node.broker import plugins
from roamcast.node.config import NodeConfig
from roamcast.node.schema.plugins import PluginError
from tests.node.support.plugins import loaded
from tests.node.support.radio_world import RadioWorld

TEMPLATE = """from typing import NamedTuple
from roamcast.node.repair.etx import EtxRepair
class Plain(NamedTuple):
    purpose: str
class Sensing(NamedTuple):
    x: float
    purpose = {purpose!r}
class Note(NamedTuple):
    value: object
class Timed(NamedTuple):
    t: float
class Mine(EtxRepair):
    messages = [Plain, Sensing]
    records = [Note]
    phases = ["scan", "wait"]
    def on_start(self): self.told = []
    def on_message(self, sender, message): self.told.append(message)
    {body}
PARTS = {{"parent_selection": {{"mine": {{"part": Mine, "doc": ""}}}}}}
"""


def write(folder, body="", purpose="neighbors"):
    (folder / "mine.py").write_text(TEMPLATE.format(body=body, purpose=purpose))
    return folder / "mine.py"


def chain(folder, hosts=2, body=""):
    """Return a world with a tree, and the repair of each host."""
    with loaded(write(folder, body)):
        world = RadioWorld(hosts, parent_selection="mine")
    world.link(*range(hosts))
    world.run(5)
    return world, [broker.tree.repair for broker in world.brokers.values()]


def test_a_message_has_the_purpose_that_it_states_or_else_that_of_its_part(tmp_path):
    world, (first, second) = chain(tmp_path)
    plain, sensing = first.messages
    first.send(1, plain("a field"))
    first.broadcast(sensing(2.0))
    world.run(2)
    assert sorted(map(repr, second.told)) == ["Plain(purpose='a field')", "Sensing(x=2.0)"]
    sent = {row["type"] for record in world.of_kind("traffic", 0) for row in record["sent"]}
    assert {"STRATEGY_CONTROL:repair.Plain", "STRATEGY_CONTROL:neighbors.Sensing"} <= sent
    assert [(record["what"], record["name"], record["fields"]) for record in world.of_kind("part_declared", 1)] == [
        ("message", "repair.Plain", ["purpose"]),
        ("message", "neighbors.Sensing", ["x"]),
        ("record", "Note", ["value"]),
    ]


def test_a_record_holds_any_value_as_plain_json(tmp_path):
    world, (part, _) = chain(tmp_path)
    (note,) = part.records
    values = [True, 2**60, np.float32(0.5), [math.inf, {3, 1}], {1: None}, 'a "b"', np.array([1, 2]), b"x"]
    for value in values:
        part.record(note(value))
    stored = [json.loads(record["data"])["value"] for record in world.of_kind("part_record")]
    assert stored == [True, 2**60, 0.5, [None, [1, 3]], {"1": None}, 'a "b"', [1, 2], "b'x'"]
    with pytest.raises(ValueError, match=r"Plain is not in Mine\.records"):
        part.record(part.messages[0](""))


def test_a_phase_lasts_from_its_first_begin_to_its_first_end(tmp_path):
    world, (_, part) = chain(tmp_path)
    for _ in range(2):
        part.end_phase("scan")
        part.begin_phase("scan")
        world.run(1)
        part.begin_phase("scan")
        part.begin_phase("scan", client=7)
        part.begin_phase("wait")
        world.run(2)
        part.end_phase("scan", outcome="found")
        part.end_phase("scan", 7)
    names = ("part", "name", "device", "outcome", "seconds")
    ended = [tuple(record[name] for name in names) for record in world.of_kind("part_phase")]
    assert ended == 2 * [("repair", "scan", None, "found", 3.0), ("repair", "scan", 7, None, 2.0)]
    for mark in (part.begin_phase, part.end_phase):
        with pytest.raises(ValueError, match=r"'sleep' is not in Mine\.phases"):
            mark("sleep")


@pytest.mark.parametrize(
    ("wrong", "error"),
    [
        ({"purpose": "sensing"}, "Sensing.purpose: found 'sensing'; expected one of 'repair', "),
        ({"body": "records = Note"}, r"records: found one class; expected a list, such as \[Note\]"),
        ({"body": "records = ['note']"}, "records: found 'note'; expected a NamedTuple"),
        ({"body": "records = [Timed]"}, "without `t` and `node`"),
        ({"body": "phases = 'scan'"}, "phases: found 'scan'; expected a list of names"),
    ],
)
def test_a_wrong_declaration_is_refused_before_the_run(tmp_path, wrong, error):
    with loaded(write(tmp_path, **wrong)), pytest.raises(PluginError, match=error):
        plugins.check(NodeConfig(parent_selection="mine"))


def test_the_channels_load_includes_what_neighbors_send_and_decays(tmp_path):
    world, parts = chain(tmp_path, 4)
    for _ in range(2):
        assert max(part.channel_load() for part in parts) < 0.02
        for _ in range(500):
            parts[0].broadcast(parts[0].messages[0](500 * "x"))
            world.run(0.01)
        sender, neighbor, distant, _ = (part.channel_load() for part in parts)
        assert neighbor == pytest.approx(sender, rel=0.2)
        assert distant < 0.02 < 0.05 < sender
        world.run(15)


def test_a_repair_is_told_of_each_beacon_and_of_a_lost_child(tmp_path):
    hooks = """def on_beacon_heard(self, neighbor): self.told.append((neighbor, self.status_of(neighbor).depth))
    def on_child_lost(self, child, reason): self.told.append((child, "lost", self.children))"""
    world, (_, middle, last) = chain(tmp_path, 3, hooks)
    middle.told.clear()
    world.run(10)
    assert set(middle.told) == {(0, 0), (2, 2)}
    assert len(middle.told) >= 10
    assert (middle.link_quality(2), middle.link_quality(9) < 0.2) == (1.0, True)
    world.unlink(1, 2)
    world.run(10)
    assert [told for told in middle.told + last.told if "lost" in told] == [(2, "lost", [])]
