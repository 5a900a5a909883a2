"""A repair that leaves its parent before the link breaks, by the link's predicted lifetime."""

import math
from typing import NamedTuple

from roamcast.node.repair.etx import EtxRepair


class Motion(NamedTuple):
    """A node's position (m) and velocity (m/s)."""

    x: float
    y: float
    vx: float
    vy: float
    purpose = "neighbors"

    def after(self, seconds):
        return Motion(self.x + seconds * self.vx, self.y + seconds * self.vy, self.vx, self.vy)


class Lifetime(EtxRepair):
    """Switches early if it can, and repairs as `etx` does if the link breaks all the same."""

    uses = ["position", "exchanges"]
    messages = [Motion]
    phases = ["warning"]

    def on_start(self):
        self.motions = {}  # the latest Motion of this node and of each neighbor, with its time

    # ---- tell the neighbors how this node moves
    def on_position_changed(self):
        x, y = self.position
        vx = vy = 0.0
        if self.node in self.motions:
            before, then = self.motions[self.node]
            elapsed = max(self.now() - then, 0.001)
            vx, vy = (x - before.x) / elapsed, (y - before.y) / elapsed
        self.motions[self.node] = Motion(x, y, vx, vy), self.now()

    def on_beacon(self):
        if self.node in self.motions:
            yield self.motion_of(self.node)

    def on_message(self, sender, message):
        if sender in self.neighbors:
            self.motions[sender] = message, self.now()

    def on_neighbor_down(self, neighbor):
        self.motions.pop(neighbor, None)

    # ---- predict
    def motion_of(self, node):
        motion, then = self.motions[node]
        return motion.after(self.now() - then)

    def lifetime(self, neighbor):
        """Return the seconds until a neighbor is out of reach, if both nodes keep their velocities."""
        if self.node not in self.motions or neighbor not in self.motions:
            return math.inf
        x, y, vx, vy = (b - a for a, b in zip(self.motion_of(self.node), self.motion_of(neighbor)))
        a, b, c = vx * vx + vy * vy, x * vx + y * vy, x * x + y * y - self.parameters.reach**2
        if c > 0:
            return 0.0
        return (-b + math.sqrt(b * b - a * c)) / a if a else math.inf

    # ---- act
    def on_parent_check(self):
        remaining = self.lifetime(self.parent)
        if remaining >= self.parameters.lead:
            self.end_phase("warning", outcome="passed")
            return
        self.begin_phase("warning")
        lasting = [node for node in self.neighbors if self.lifetime(node) > remaining + self.parameters.lead]
        self.switch_parent(lasting, self.switched)

    def switched(self, outcome):
        if outcome == "done":
            self.end_phase("warning", outcome="switched")

    def on_parent_lost(self, search):
        self.end_phase("warning", outcome="broke")
        super().on_parent_lost(search)


PARAMETERS = {
    "reach": {"default": 170.0, "unit": "m", "doc": "a little less than the radio's range"},
    "lead": {"default": 4.0, "unit": "s", "doc": "how long before a break the node looks for another parent"},
}
PARTS = {"parent_selection": {"lifetime": {"part": Lifetime, "doc": "leaves a parent early", "parameters": PARAMETERS}}}
