"""The broker, which assembles the protocols of the other packages and serves the clients.

Start with broker.py, and then core.py, which builds the protocols that the settings select.
"""
