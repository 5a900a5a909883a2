"""The wire format. Other packages use the names exported here, such as `wire.Hello` and `wire.encode`."""

from roamcast.node.schema.message import Message as Message
from roamcast.node.wire.classes import *  # noqa: F403
from roamcast.node.wire.codec import *  # noqa: F403
from roamcast.node.wire.datagram import *  # noqa: F403
from roamcast.node.wire.messages import *  # noqa: F403
