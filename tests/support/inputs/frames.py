"""Ethernet frames built with scapy."""

from scapy.all import IP, UDP, Ether, Raw

from roamcast.node import wire


def frame(payload: bytes, port: int = wire.PORT):
    return (
        Ether(src="02:00:00:00:00:01", dst="ff:ff:ff:ff:ff:ff")
        / IP(src="10.0.0.1", dst="10.255.255.255")
        / UDP(sport=port, dport=port)
        / Raw(payload)
    )
