"""The node: one host's client and content-based broker. It performs no I/O itself."""

__version__ = "0.1.0"
