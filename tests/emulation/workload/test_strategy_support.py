"""A workload that the strategy cannot serve is refused."""

import pytest

from roamcast import topologies
from roamcast.emulation.workload import validation
from tests.support import runs

FLOWS = "flows = { count = 3 }"
SENSOR = "publish = [{ hosts = [0], every = 1, event = { %s, value = { uniform = [0, 9] } } }]\n"
SUBSCRIBE = 'subscribe = [{ hosts = %s, filter = "%s" }]\n'


def check(folder, strategy, workload):
    text = f'run.duration = 30\nmobility.positions = [[0, 0], [90, 0], [180, 0]]\nnode.strategy = "{strategy}"\n'
    validation.check(topologies.load(runs.scenario_file(folder, f"{text}[workload]\n{workload}")))


@pytest.mark.parametrize(
    ("strategy", "workload"),
    [
        ("aodv", FLOWS),
        ("aodv", SENSOR % "to = 2" + SUBSCRIBE % ([0, 2], "value > 1")),
        ("olsr", FLOWS),
        ("odmrp", ""),
        ("odmrp", FLOWS),
        ("odmrp", SENSOR % "topic = 't'" + SUBSCRIBE % ([1], "topic = 't' and value > 1")),
        ("odmrp", SENSOR % "topic = 't'" + SUBSCRIBE % ([1], "*")),
    ],
)
def test_a_suitable_workload_is_accepted(tmp_path, strategy, workload):
    check(tmp_path, strategy, workload)


@pytest.mark.parametrize(
    ("strategy", "workload", "error"),
    [
        ("aodv", "", r"^workload: .*`kind = .*use \[workload.flows\]"),
        ("aodv", SENSOR % "to = 2" + SUBSCRIBE % ([1, 2], "to = 2"), r"^workload.publish\[0\]: .* for host 1,"),
        ("aodv", "roam = [2]\nflows = { pairs = [[0, 2]] }", "no routes to roaming clients"),
        ("olsr", "", r"^workload: .*OLSR delivers only .*use \[workload.flows\]"),
        ("olsr", "roam = [2]\nflows = { pairs = [[0, 2]] }", "OLSR has no routes to roaming clients"),
        ("odmrp", SENSOR % "room = 1" + SUBSCRIBE % ([1], "room = 1"), "none of the attributes to, kind, topic"),
        ("odmrp", SENSOR % "kind = 't'" + SUBSCRIBE % ([1], "value > 1"), "add a condition on `kind`"),
    ],
)
def test_an_unsuitable_workload_is_refused_with_the_reason(tmp_path, strategy, workload, error):
    with pytest.raises(validation.WorkloadError, match=error):
        check(tmp_path, strategy, workload)
