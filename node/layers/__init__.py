"""Our additions to the papers. Each is a `Layer` (core/base/layer.py), and broker/broker.py lists them.

    backfill/          resends the events that subscribers have missed while a tree link was broken
    stalls             notices a broken link by the events that stop flowing
    overhearing        delivers an event that the radio has heard, if the tree is slow to bring it
    carry/             carries events to where no path leads, and keeps retained values
    durable/           brings a subscriber every event, in order, from the publisher's log
    make_before_break  exchanges a fading tree link while it still works
    planned_stop/      moves a stopping broker's links and sessions to its neighbors
    signatures         signs and verifies events

Several layers may bring the same event. core/delivery.py decides which copy reaches a client.
"""
