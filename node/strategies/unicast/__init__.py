"""Publish-subscribe over a routing protocol that brings each packet to one host.

base             `UnicastStrategy`, from which such a protocol derives
packets          what it routes, and which events need no central broker
central_broker   holds all subscriptions, and sends each subscriber its own copy of an event
registration     keeps a node's subscriptions at the central broker
sender           acknowledgements and retries between a node and the central broker
"""
