"""Roaming clients: hosts without a broker that attach to one over the radio and move on (docs/concepts/roaming.md).

cugola-murphy-picco-mobile-environment, section 4 (JEDI's moveOut and moveIn), over subscription forwarding and a tree
that changes; correctness is jaeger-self-managing-thesis, definition 5. Terms: a *device* is such a host, a *session* is
a broker's state for one, and a *holder* is a broker that may still have events for one.

    device      the host's side: a core like `broker.Broker`, with clients and without a tree
    uplink      a device's substitute for routing
    beacons     which brokers it hears, and how well
    question    whether its broker still answers
    buffer      events waiting for a channel, limited in size and age
    audit       whether it and its broker agree about its filters
    session     a broker's state for one device
    sessions    the broker's side: attaching, filters, publications, absence
    handoff     messages between brokers: STOP, HANDED, FETCH
    client      lets a program run its own device, over UDP
"""
