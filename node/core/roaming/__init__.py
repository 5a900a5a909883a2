"""Roaming clients: hosts without a broker that attach to one by radio (docs/concepts/roaming.md).

Extends JEDI's moveOut and moveIn (cugola-murphy-picco-mobile-environment, section 4) to a tree that changes.
Correctness is definition 5 of jaeger-self-managing-thesis. A *client* is such a host, and a *session* is a broker's
state for one. A client's *previous brokers* may still buffer events for it; records call them holders.
The decisions on both sides are parts, in node/handoff/.

    client side   client, broker_selection, selection_part, uplink; client/roaming.py runs one on a real interface
    broker side   sessions, session, handoff, mesh_handoff, handoff_part, expected_clients
    both sides    previous_brokers, buffer, keepalive, solicitation
"""
