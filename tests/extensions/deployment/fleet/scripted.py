"""The laptop's side of a fleet without SSH: each device answers from a table, and the clocks are far apart."""

from roamcast.extensions.deployment.fleet import wheelhouse
from roamcast.extensions.deployment.fleet.session import Session
from roamcast.extensions.deployment.fleet.ssh import Connection, Unreachable
from roamcast.node import __version__
from tests.extensions.deployment.fleet.laptop_time import UNIX_OFFSET

RUN_ID = "20270115-075820"


class ScriptedConnection(Connection):
    """Each answer is a value or a function, under the name of the agent's function."""

    root = ""

    def __init__(self, device, **answers):
        self.device = device
        self.answers = answers
        self.calls = []

    def call(self, function, *arguments):
        self.calls.append((function.__name__, *arguments))
        answer = self.answers.get(function.__name__)
        return answer(*arguments) if callable(answer) else answer

    def arguments_of(self, name):
        return [call[1:] for call in self.calls if call[0] == name]


class ScriptedSession(Session):
    """SSH reaches the fleet's first devices, one for each table of answers."""

    def __init__(self, fleet, *answers):
        super().__init__(fleet)
        self.scripts = {device: ScriptedConnection(device, **table) for device, table in zip(fleet.devices, answers)}
        self.reached.update(self.scripts)

    def connect(self, device):
        if device not in self.scripts:
            raise Unreachable("unreachable")
        return self.scripts[device]


def device_state(**changes):
    """Return the state of a healthy device, a minute into its run."""
    software = {"version": __version__, "release": wheelhouse.release_name([])}
    run = {"id": RUN_ID, "begins": UNIX_OFFSET + 4940, "duration": 1800.0}
    return software | {"run": run, "time": 60.9, "free": 3_210_987_654, "radio": None, "enabled": True} | changes


def node_status(node=1, **changes):
    return {
        "node": node,
        "uptime": 61.7,
        "mode": "tree",
        "leader": 7,
        "parent": 2,
        "repairing": False,
        "children": [3, 4],
        "neighbors": [{"node": 2, "cost": 1.0}, {"node": 3, "cost": 1.5}],
        "position": None,
        "counters": {"delivered": 40, "delivered_remote": 31, "published": 12},
        "interfaces": [{"name": "wlan0", "state": "up", "cell": "a", "address": "fe80::1"}],
    } | changes
