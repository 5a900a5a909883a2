"""The names of node/wire, together with this extension's messages."""

from roamcast.extensions.papers.messages import *  # noqa: F403
from roamcast.node.wire import *  # noqa: F403
