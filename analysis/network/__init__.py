"""The network over time: uptime, contacts, reachability and the overlay tree."""
