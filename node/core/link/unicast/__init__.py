"""Unicasts outside the tree's channels: acknowledged hops, source routes and fragments."""
