"""The public API: `from roamcast import Client`. Everything else is internal and may change.

    with Client("/run/roamcast/control.sock") as client:
        client.subscribe('kind = "temp" and value > 30')
        client.publish({"kind": "temp", "value": 31})
        for event in client:
            print(event.id, event.attributes)

Client connects to a node on this host and needs only the standard library. RoamingClient runs its own device and has
the same dependencies as a node, so it is loaded on demand.
`from roamcast.mininet import attach` is for Mininet-WiFi scripts (docs/how-to/mininet.md).
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

# In a checkout, the subpackages are symlinks to the top-level folders. Zip files, FAT cards and Windows drop the links
# or turn them into copies, so such a checkout imports from the top level directly.
_checkout = Path(__file__).absolute().parent.parent.parent
if (_checkout / "node/broker.py").is_file() and not Path(__file__).with_name("node").is_symlink():
    __path__.insert(0, str(_checkout))

from roamcast.node import __version__
from roamcast.node.client import Client, ClientError, Received

__all__ = ["Client", "ClientError", "NodeConfig", "Received", "RoamingClient", "__version__"]

if TYPE_CHECKING:
    from roamcast.node.config import NodeConfig
    from roamcast.node.roaming.client import RoamingClient
else:

    def __getattr__(name):
        if name == "RoamingClient":
            from roamcast.node.roaming.client import RoamingClient

            return RoamingClient
        if name == "NodeConfig":
            from roamcast.node.config import NodeConfig

            return NodeConfig
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
