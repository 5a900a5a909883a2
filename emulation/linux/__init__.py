"""Wrappers for Linux namespaces, netlink, packet sockets and program lookup, independent of any world."""
