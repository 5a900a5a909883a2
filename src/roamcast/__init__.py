"""The public API. Everything else is internal and may change.

Experiments need the `lab` extra:

    results = roamcast.sweep(roamcast.Scenario("park-churn"), grid={"churn.uptime": [30, 120]}, seeds="1-5")
    results.delivery(by="churn.uptime")

`Client` connects to a node on this host and needs only the standard library:

    with roamcast.Client() as client:
        client.subscribe('kind = "temp" and value > 30')
        for event in client:
            print(event.id, event.attributes)

Names are imported on first use, so that a Mininet-WiFi script can import `roamcast.mininet` into an older Python.
"""

from importlib import import_module
from pathlib import Path
from typing import TYPE_CHECKING

from roamcast import compiled as _build

# In a checkout, the subpackages are symlinks to the top-level folders. Zip files, FAT cards and Windows drop the links
# or turn them into copies, so such a checkout imports from the top level directly.
if _build.IN_CHECKOUT and not Path(__file__).with_name("node").is_symlink():
    __path__.insert(0, str(_build.SOURCES))
_build.activate()

from roamcast.errors import RoamcastError

__all__ = [
    "AnalysisError",
    "AsyncClient",
    "Client",
    "ClientError",
    "Gap",
    "Lag",
    "NodeConfig",
    "Received",
    "Results",
    "RoamcastError",
    "RoamingClient",
    "Scenario",
    "ScenarioError",
    "__version__",
    "advise",
    "analyse",
    "import_run",
    "load",
    "record",
    "run",
    "sweep",
]

if TYPE_CHECKING:
    from roamcast.analysis import AnalysisError, Results, analyse, load
    from roamcast.api import Scenario, advise, import_run, record, run, sweep
    from roamcast.node import __version__
    from roamcast.node.client import Client, ClientError, Gap, Lag, Received
    from roamcast.node.client.asynchronous import AsyncClient
    from roamcast.node.client.roaming import RoamingClient
    from roamcast.node.config import NodeConfig
    from roamcast.topologies import ScenarioError
else:
    _MODULES = {
        **dict.fromkeys(("AnalysisError", "Results", "analyse", "load"), "analysis"),
        **dict.fromkeys(("Scenario", "advise", "import_run", "record", "run", "sweep"), "api"),
        **dict.fromkeys(("Client", "ClientError", "Gap", "Lag", "Received"), "node.client"),
        "__version__": "node",
        "AsyncClient": "node.client.asynchronous",
        "NodeConfig": "node.config",
        "RoamingClient": "node.client.roaming",
        "ScenarioError": "topologies",
    }

    def __getattr__(name):
        if name not in _MODULES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(f"roamcast.{_MODULES[name]}"), name)

    def __dir__():
        return __all__
