"""Offline synchronization of the devices' clocks."""
