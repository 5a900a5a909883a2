"""Broadcast with local repair, after MPL (RFC 7731) and Trickle (RFC 6206). The messages are our own.

An event first spreads by a pruned flood, MPL's proactive forwarding. Beacons then list the recent events, and
a node requests those that it lacks. No step depends on a route or on a particular neighbor.

    strategy            connects the other modules to `MeshForwarding`
    header              the data that travels with each event
    history             the recently received events, by a short hash called a tag
    transmitter         broadcasts fresh events, and behind them repairs, unless neighbors have done so
    summaries           tells the neighbors which events this node has
    requests            asks for the events that this node lacks, or must fetch for a neighbor
    trickle             decides which beacons carry a summary

In MPL, every neighbor that reads a summary sends the missing events. Those neighbors often cannot hear each other, so
here they only offer the tags, and the request selects one of them.
"""
