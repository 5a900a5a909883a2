"""[mininet]: a network that the user builds or controls with Mininet-WiFi (docs/mininet.md)."""

from __future__ import annotations

from pydantic import Field

from roamcast.topologies.schema.base import Section

TOPOLOGY = "topology.py"  # its copy in a run directory
MOST_BYTES = 1 << 20  # of a topology script
MOST_STATIONS = 250  # whose description has to fit in one message
SHORTER_RANGE = 9e6  # bit/s; from this rate on, wmediumd needs more signal than there is at the edge of the range


class Mininet(Section):
    topology: str | None = Field(
        None, description="a Python file with a function `topology(net, stations)`; runs only with `--allow-commands`"
    )
    cli: bool = Field(False, description="open Mininet-WiFi's prompt during the run, like `run --cli`")
    attached: str | None = Field(None, description="name of the script that called `attach`, which sets this key")

    @property
    def script(self) -> str | None:
        """The user's script that builds the network; None if Roamcast builds it from [radio]."""
        return self.topology or self.attached
