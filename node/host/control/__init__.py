"""The control socket, through which local programs publish, subscribe and read the status."""
