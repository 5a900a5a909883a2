"""Routing strategies: how subscriptions spread over the tree and events follow them back.

Start with strategy.py, then tree_strategy.py, which forwards events, and subscription.py, which keeps the tables.
"""
