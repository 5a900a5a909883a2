"""The trace of an event: each transmission, its outcome at each receiver, and what the hosts did with the event.

Transmissions come from the best source that a run has: `network.medium` reads the simulator's records of single
frames, `captures` decodes packet captures, and `node_records` infers hops from the records of the nodes. `trace`
completes them with the hosts' actions, and `report.trace_text` formats the result.
"""
