"""The APIs for programs: clients of the node on this host, and the roaming client.

core           the client's side of the control protocol, without I/O
inbox          its queue of events, which confirms them to a `checkpoint`
transport      its non-blocking socket
base           the calls of both clients, and their turns at the socket
blocking       `Client`, on the standard library alone
asynchronous   `AsyncClient`, for asyncio and trio
roaming        `RoamingClient`, which needs no node on its host and attaches to brokers by radio
mqtt/          the bridge to an MQTT broker, which is such a client
"""

from roamcast.node.client.blocking import Client
from roamcast.node.client.errors import ClientError
from roamcast.node.client.received import Received
from roamcast.node.layers.durable.program import Gap, Lag

__all__ = ["Client", "ClientError", "Gap", "Lag", "Received"]
