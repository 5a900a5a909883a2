"""[netns], [run.fidelity] and [mininet]: the settings of the real-time worlds."""

from typing import Literal

from pydantic import Field

from roamcast.topologies.scenario.schema.base import NotNegative, Positive, Section, Share

TOPOLOGY = "topology.py"  # the script's copy in a run directory
MAX_SCRIPT_BYTES = 1 << 20
MAX_STATIONS = 250  # their description must fit in one message
OWN_LINKS = "with a Mininet-WiFi script, which sets up the radios itself"


class Netns(Section):
    """[netns]: the set-up of the hosts' network namespaces."""

    neighbors: Literal["frames", "permanent"] = Field(
        "frames",
        description="ARP and neighbor discovery as frames on the air, or all addresses known from the start",
    )
    self_check: bool = Field(True, description="check the actual connectivity against the scenario before the run")


class Fidelity(Section):
    """[run.fidelity]: limits beyond which a real-time run is invalid."""

    medium: Positive = Field(0.01, description="s: 99th percentile of the medium's lateness")
    positions: Positive = Field(0.1, description="s: 99th percentile of the lateness of link changes")
    nodes: Positive = Field(0.05, description="s: 99th percentile of the lateness of all timers and workloads")
    host: Positive = Field(0.25, description="s: 99th percentile of the worst host's lateness")
    stall: Positive = Field(1.0, description="s: longest time that the medium, a node or the supervisor stalled")
    dropped: Share = Field(0.001, description="share of frames that kernels dropped because they were not read in time")
    records_lost: NotNegative = Field(0, description="number of records that could not be written")


class Mininet(Section):
    """[mininet]: a network that the user builds or controls with Mininet-WiFi."""

    topology: str | None = Field(
        None,
        description="a Python file with a function `topology(net, stations)`; needs `roamcast run --allow-commands`",
    )
    cli: bool = Field(False, description="open Mininet-WiFi's prompt during the run, like `roamcast run --cli`")
    attached: str | None = Field(None, description="name of the script that called `attach`, which sets this key")

    @property
    def script(self) -> str | None:
        """The user's script that builds the network; None if Roamcast builds it from [radio]."""
        return self.topology or self.attached
