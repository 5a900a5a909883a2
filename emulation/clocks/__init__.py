"""Offline synchronization of the clocks of real hosts, for field tests and imported experiments."""
