"""The UDP transports of a real host, and its network interfaces."""
