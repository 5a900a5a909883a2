"""Code that runs on the devices of a fleet, where only the node's dependencies are installed."""
