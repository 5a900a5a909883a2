"""Packet captures: writing pcap files, sniffing interfaces and dissecting frames."""
