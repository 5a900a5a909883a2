"""Clients of the node on this host, for local programs.

core           the client's side of the control protocol, without I/O
transport      its non-blocking socket
blocking       `Client`, on the standard library alone
asynchronous   `AsyncClient`, on trio
"""

from roamcast.node.client.blocking import Client
from roamcast.node.client.core import ClientError, Received

__all__ = ["Client", "ClientError", "Received"]
