"""Authentication: group keys, replay protection and signed events."""
