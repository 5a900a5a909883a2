"""The values of a heartbeat's field `greeting`, by which subscribers and publishers find each other at a new contact.

A host that wakes or passes by may have half a second, while a heartbeat waits that long for the beacons of each hop. A
greeting is flooded at once. It is speculative recovery, so without spare room it travels as an ordinary heartbeat.
"""

NONE = b""
ANSWER = b"!"  # of a publisher; subscribers that are behind ask at once
QUESTION = b"?"  # of a node with subscribers; also, every publisher answers
COPY = b"="  # of a subscriber's heartbeat, from which a new neighbor learns that it has an audience

# A greeting waits up to this many seconds, in which the new neighbor hears this node's next beacon and its filters.
DELAY = 0.07
# An answer waits up to this many seconds, and so does each relay, so that the receivers of a broadcast do not collide.
JITTER = 0.02
# A node that has overheard too few copies repeats a greeting after this many seconds.
REPEAT_DELAY = 3 * JITTER
# A contact is new for this many seconds. A roaming client has one after being without a broker for as long.
NEW_CONTACT = 1.0
