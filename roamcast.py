"""The public API: `from roamcast import Client`. Everything else is internal and may change.

    with Client("/run/roamcast/control.sock") as client:
        client.subscribe('kind = "temp" and value > 30')
        client.publish({"kind": "temp", "value": 31})
        for event in client:
            print(event.id, event.attributes)

Client connects to a node on this host and needs only the standard library. RoamingClient runs its own device and has
the same dependencies as a node, so it is loaded on demand. Once installed, this file is `roamcast/__init__.py`
(setup.py). `from roamcast.mininet import attach` is for Mininet-WiFi scripts (docs/mininet.md).
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

from cli import attach as mininet
from node import __version__
from node.client import Client, ClientError, Received

__all__ = ["Client", "ClientError", "NodeConfig", "Received", "RoamingClient", "__version__", "mininet"]

sys.modules[f"{__name__}.mininet"] = mininet  # like os.path: in a checkout, this module is not a package

if TYPE_CHECKING:
    from node.config import NodeConfig
    from node.roaming.client import RoamingClient
else:

    def __getattr__(name):
        if name == "RoamingClient":
            from node.roaming.client import RoamingClient

            return RoamingClient
        if name == "NodeConfig":
            from node.config import NodeConfig

            return NodeConfig
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
