"""The services that every kind of part shares (docs/reference/parts.md).

A *part* is a replaceable decision of a node, such as its routing strategy or its repair. A plug-in adds one.

part           the base class: parameters, timers, random numbers, positions, messages and statistics
declarations   the checks of the lists in its class body
host           the node's side, which calls the parts and brings them their messages
distant        takes a part's message to a broker beyond the neighbors
drop_policy    the interface of the part that chooses what a full store drops
message_codec  the encoding of a part's own messages
"""
