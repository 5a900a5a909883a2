"""Neighbor discovery: beacons, their interval and compression, and the neighbor table."""
