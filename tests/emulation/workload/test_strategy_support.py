"""A workload that a plug-in says it cannot serve is refused. The built-in strategies serve all."""

import pytest

from roamcast import topologies
from roamcast.emulation.workload import validation
from tests.node.support.plugins import loaded, selecting
from tests.support import runs

SENSOR = "publish = [{ hosts = [0], every = 1, event = { %s, value = { uniform = [0, 9] } } }]\n"
SUBSCRIBE = 'subscribe = [{ hosts = %s, filter = "%s" }]\n'
PLUGIN = """
from roamcast.node.strategies.strategy import MeshStrategy

class Addressed(MeshStrategy):
    def on_event(self, event, sender, header): ...

    @classmethod
    def why_undeliverable(cls, attributes, subscriber, wanted, parameters):
        if subscriber is None:
            return "no roaming clients"
        return None if attributes.get("to") == subscriber else "use flows"

PARTS = {"strategy": {"addressed": {"part": Addressed, "doc": ""}}}
"""
WORKLOADS = [  # with the plug-in's refusal
    ("flows = { count = 3 }", None),
    (SENSOR % "to = 2" + SUBSCRIBE % ([0, 2], "value > 1"), None),
    ("", r"^workload: .*`kind = .*use flows"),
    (SENSOR % "to = 2" + SUBSCRIBE % ([1, 2], "to = 2"), r"^workload.publish\[0\]: .* for host 1,"),
    (SENSOR % "room = 1" + SUBSCRIBE % ([1], "room = 1"), "use flows"),
    ("roam = [2]\nflows = { pairs = [[0, 2]] }", "no roaming clients"),
]


def scenario(folder, strategy, workload):
    text = f'run.duration = 30\nmobility.positions = [[0, 0], [90, 0], [180, 0]]\nnode.strategy = "{strategy}"\n'
    return topologies.load(runs.scenario_file(folder, f"{text}[workload]\n{workload}"))


@pytest.mark.parametrize("strategy", ["aodv", "olsr", "dsdv", "dsr", "gpsr", "odmrp"])
def test_a_rival_accepts_each_workload(tmp_path, strategy):
    for workload, _ in WORKLOADS:
        validation.check(scenario(tmp_path, strategy, workload))


@pytest.mark.parametrize(("workload", "error"), WORKLOADS)
def test_a_plug_in_refuses_a_workload_with_its_reason(tmp_path, workload, error):
    (tmp_path / "addressed.py").write_text(PLUGIN)
    flooded = scenario(tmp_path, "flood", workload)
    with loaded(tmp_path / "addressed.py"):
        chosen = selecting(flooded, strategy="addressed")
        if error is None:
            validation.check(chosen)
        else:
            with pytest.raises(validation.WorkloadError, match=error):
                validation.check(chosen)
