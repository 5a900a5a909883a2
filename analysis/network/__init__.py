"""The network over time: uptime, contacts, reachability, transmissions, the overlay tree and the routing tables."""
