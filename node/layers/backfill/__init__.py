"""Backfill: resends the recent events that a subscriber missed while the tree was broken (`backfill_window`).

Our addition; costa-epidemic-reliability recovers the same losses by gossip. A SUB over a new link states the time since
which its filters may have missed events. It travels to the publishers, or to brokers that received all those events
(cugola-frey-murphy-picco-dynamic-topology, observation 1). Each broker on the way answers from its store. This also
recovers the events that the broken link left unacknowledged.

The subscribers have most of these events, so a broker offers their ids first, as in NNTP's IHAVE (RFC 3977). A relay
passes an offer on before it answers, and so fetches only what a subscriber behind it lacks.

recent.py finds the stored events, offer.py converts offers, sender.py makes them, and receiver.py answers them.
layer.py joins them to the broker.
"""
