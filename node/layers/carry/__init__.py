"""Store, carry and forward: radio neighbors copy stored events to each other, whatever the routing strategy.

carrier.py decides which events to copy, contacts.py transfers them within the recovery budget, and retained.py keeps
the last value of each key. layer.py joins them to the broker, and evictions.py tells a roaming client what was dropped.
"""
