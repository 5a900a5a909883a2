"""Linux plumbing: namespaces, netlink, packet sockets. It knows about addresses, but not about worlds.

kernel.py     namespaces, TAP devices, priorities
netlink.py    interfaces and their addresses (rtnetlink)
genetlink.py  generic netlink, for radios
watch.py      changes to a namespace's interfaces
port.py       frames on one of this machine's interfaces
sniffer.py    captures an interface's frames into a ring buffer and a pcap file
"""
