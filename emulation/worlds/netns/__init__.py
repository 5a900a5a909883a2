"""The real-time world `netns`: each host is a Linux network namespace with real sockets and a TAP device as wlan0.

The simulator's radio model carries the frames. Everything else is in emulation/realtime.
"""
