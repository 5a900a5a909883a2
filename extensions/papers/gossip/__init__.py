"""Epidemic recovery: brokers cache events, detect missing ones, and fetch them from other caches by gossip.

Source: costa-epidemic-reliability, sections 4 and 5. The algorithms are `push`, `subscriber_pull`, `publisher_pull` and
`combined`, in push.py and pull.py; base.py has their base class. A *pattern* is the paper's term for a subscription
filter, and is identified by its hash, `key`.

Pull needs the publisher's sequence number for each pattern that an event matches, and publisher pull also needs the
event's route. Both travel in TAGGED_EVENT, which extends EVENT. Push uses plain events, as do local clients.

Each algorithm implements `Recovery` (core/routing/recovery.py).
"""
