"""Spark sessions, the analysis plan and the pcap data source."""
