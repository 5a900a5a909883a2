"""The protocols that bring the events which the routing has missed. Each covers another cause of loss.

- backfill.py: a tree link was broken.
- overhearing.py: the tree is slow to bring an event that the radio has already heard.
- carry/: no path ever connects the publisher and the subscriber.
- durable/: a subscriber needs every event, in order, whatever the cause.
- gossip/: links lose events, as in costa-epidemic-reliability.

Several protocols may bring the same event. node/core/delivery.py decides which copy reaches a client.
"""
