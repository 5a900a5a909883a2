"""Authentication: group keys and replay protection."""
