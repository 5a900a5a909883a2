"""The link layer: the endpoint, neighbor discovery, reliable channels and hop-by-hop relaying."""
