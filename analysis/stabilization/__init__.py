"""Recovery from corrupted routing tables."""
