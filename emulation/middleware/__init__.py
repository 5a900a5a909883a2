"""Other publish-subscribe systems under a scenario's workload. An adapter needs only the names exported here."""

from roamcast.emulation.middleware.adapter import Adapter, Host, HostId, Settings
from roamcast.emulation.middleware.babel import BABEL_PROGRAMS, BabelSettings, start_babel

__all__ = ["BABEL_PROGRAMS", "Adapter", "BabelSettings", "Host", "HostId", "Settings", "start_babel"]
