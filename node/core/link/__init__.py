"""The link layer: the endpoint, authentication, neighbor discovery, reliable channels and hop-by-hop unicasts."""
