"""The order and the deadlines of a planned stop's steps. Times are in seconds."""

from types import SimpleNamespace

import pytest

from roamcast.node.layers.planned_stop.steps import PlannedStop
from tests.node.support.lone_node import START, LoneNode

NEVER = 99.0


class Stopping(LoneNode):
    """Stands in for the parts of a broker. `ends` says when each activity ends, and `first` when each step began."""

    def __init__(self, mode="tree", two_way=(1,), **ends):
        super().__init__()
        self.ends = ends
        self.first = {}
        routing = SimpleNamespace(is_on_tree=lambda: mode == "tree", links=[1, 2, 3])
        channels = SimpleNamespace(
            channels=lambda: [SimpleNamespace(link="idle"), SimpleNamespace(link="channel")], is_drained=self.has_ended
        )
        sessions = SimpleNamespace(
            begin=lambda: self.step("refuse devices"),
            have_clients_moved=lambda: self.has_ended("moves"),
            transfer=lambda: self.step("transfer"),
            is_sending=lambda: not self.has_ended("sending"),
        )
        links = [
            SimpleNamespace(begin_stop=lambda: self.step("refuse spares"), hand_over_links=lambda: self.step("links"))
        ]
        durable = SimpleNamespace(
            prepare_stop=lambda: self.step("announce"), is_needed=lambda: not self.has_ended("log")
        )
        neighbors = SimpleNamespace(two_way=two_way)
        PlannedStop(self.env, neighbors, channels, routing, sessions, links, durable, lambda: self.step("done")).start()
        self.run(6)

    def has_ended(self, activity):
        return self.time - START >= self.ends.get(activity, 0)

    def step(self, name):
        self.first.setdefault(name, self.time - START)
        return self.has_ended(name)


@pytest.mark.parametrize(
    ("settings", "links", "transfer", "done", "timed_out"),
    [
        ({}, 0, 0, 0, False),
        ({"mode": "broadcast"}, 0, 0, 1, False),
        ({"mode": "broadcast", "two_way": ()}, 0, 0, 0, False),
        ({"moves": 0.5, "links": 2}, 0.5, 2, 2.3, False),
        ({"moves": NEVER}, 1, 1, 1.3, False),
        ({"links": NEVER}, 0, 4, 5, True),
        ({"transfer": 0.5}, 0, 0, 0.8, False),
        ({"sending": 1.5}, 0, 0, 1.5, False),
        ({"channel": 2.5}, 0, 0, 2.5, False),
        ({"channel": NEVER}, 0, 0, 5, True),
        ({"log": NEVER}, 0, 0, 5, False),
    ],
)
def test_each_step_waits_for_the_previous_one_until_its_deadline(settings, links, transfer, done, timed_out):
    broker = Stopping(**settings)
    at_once = dict.fromkeys(["announce", "refuse devices", "refuse spares"], 0)
    assert broker.first == pytest.approx(at_once | {"links": links, "transfer": transfer, "done": done}, abs=0.025)
    (record,) = broker.records
    assert (record["seconds"], record["links"], record["timed_out"]) == (pytest.approx(done, abs=0.025), 2, timed_out)
