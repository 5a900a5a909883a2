"""The core: links, the tree's safety, routing tables and sessions. It names no part and no layer.

Start with broker.py, and then routing_core.py, which builds the protocols that the settings select.
"""
