"""Standard protocols to compare with. Each is one file that uses only ../strategy.py, so a copy runs as a plug-in."""
