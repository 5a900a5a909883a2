"""A tree of bounded degree on a fixed network (cugola-murphy-picco-mobile-environment, section 5.1.2).

Any two brokers can reach each other by routed unicast, and the changes are brokers that come and go.

    endpoint    sends to addresses, and keeps the global cache of brokers
    neighbors   requests to any broker, and keepalives between connected ones
    tree        each broker's knowledge of its siblings and ancestors, and the degree bound
    repair      local, global and root-specific repair
    merge       bootstrap from the seeds, and merging of trees

Leader beacons and the loop-free join are those of the MAODV tree.
docs/how-to/deploy/fixed-networks.md lists the differences
from the paper.
"""
