"""Puts a radio into its network, and keeps it there."""
