"""The setting by which a durable subscriber chooses how long later events wait for a missing one."""

from roamcast.node.schema.key import Key

# The wait takes at most this many seconds.
LONGEST_WAIT = 86400.0
MAX_WAIT = Key("max_wait", "float", unit="s", range=(0.0, LONGEST_WAIT))
