"""The errors of the clients."""

from roamcast.errors import RoamcastError


class ClientError(RoamcastError):
    """The node is unreachable, has disconnected, or refused a request; the message says which and why."""


class RefusedError(ClientError):
    """The request itself is at fault, so repeating it cannot help. The connection goes on."""


class OutcomeUnknownError(ClientError):
    """The node went away before it answered a publication."""


class CheckpointError(ClientError):
    """The file of a client that catches up cannot be read or written."""


class CheckpointInUseError(CheckpointError):
    """Another client has that file open."""


class NotStoredError(ClientError):
    """The node cannot write its log, as on a full disk. The same publication may succeed later."""
