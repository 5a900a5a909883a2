"""Mesh routing: events pass between radio neighbors, without a tree.

forwarding                          `MeshForwarding`: the envelope, duplicate detection, delivery and records
base                                `MeshStrategy`, which adds the services of plug-ins
event, subscribers                  the types that they offer to all these strategies
relays                              the selection of multipoint relays
two_hop, node_set                   which neighbors a broadcast has reached, and sets of nodes in messages
mpl                                 pruned flooding with repair by the neighbors
shortest_path                       unicasts to the subscribers, or `mpl`; the default node's mesh routing
"""
