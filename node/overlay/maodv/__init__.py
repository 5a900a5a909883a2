"""A MAODV-style tree in each network partition (cugola-murphy-picco-mobile-environment, section 5.1.1).

The paper's protocol is in the first two modules. The others are our additions.

tree        links, the parent pointer and leader beacons (LEADER, PROBE, LEAVE)
repair      route discovery after the loss of a parent (RREQ, RREP)
etx_repair  the default variant of that, which chooses by link quality
parents     the cost of a link, and the neighbors that look best as parents
dense_cell  fewer replies and random backoff among many neighbors
merge       discovery of a link to another tree (OFFER)
join        loop-free activation of the link that a repair or merge selected (JOIN, GRANT, REFUSE, ACTIVATE, REPLACED)
height      the order of the nodes that lets a join be granted locally
reroot      pointer reversal in a planned exchange (TURN)

The *leader* is the root of a tree. An *orphan* has lost its parent, and acts as its subtree's root during the repair;
that subtree is *seeking*. The *reconfiguration path* is the new tree path between the ends of the lost link.
The *near* end of a link is in the subtree that reconnects. The *far* end is in the tree that it lost or joins.
"""
