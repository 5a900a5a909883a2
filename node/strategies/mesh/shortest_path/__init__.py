"""Content-based mesh routing: each event goes to its subscribers by unicasts, or is flooded with `mpl`.

Our addition; docs/concepts/shortest-path.md describes it. Linux's batman-adv makes the same choice for multicasts.

    strategy      decides for each event, and forwards it
    host_filters  every host's filters
    filter_flood  broadcasts their changes (routing/announcements/versioned.py)
    distances     how far each host is, from this node and from its neighbors; the next hops of an event
    links         the cost of the link to each neighbor
    airtime       estimates the airtime of unicasts and of a flood
"""
