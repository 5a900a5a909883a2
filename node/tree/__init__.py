"""A MAODV-style tree in each network partition (cugola-murphy-picco-mobile-environment, section 5.1.1).

This package keeps the tree safe. A *repair* (node/repair/) decides when a node leaves its parent, and for which one.

tree        links, the parent pointer and leader beacons (LEADER, PROBE, LEAVE)
repair      the base class of repairs
search      what a repair can do after the loss of a parent, and its records
discovery   the checks and the relaying of route requests and replies (RREQ, RREP)
parents     the cost of a link, and the neighbors that look best as parents
dense_cell  fewer replies and random backoff among many neighbors
merge       discovery of a link to another tree (OFFER)
join        loop-free activation of the link that a repair or merge selected (JOIN, GRANT, REFUSE, ACTIVATE, REPLACED)
state       the states of a node, and the order of heights that lets a join be granted locally

The *leader* is the root of a tree. An *orphan* has lost its parent, and acts as its subtree's root during the repair;
that subtree is *seeking*. The *reconfiguration path* is the new tree path between the ends of the lost link.
The *near* end of a link is in the subtree that reconnects. The *far* end is in the tree that it lost or joins.
"""
