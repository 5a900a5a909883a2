"""General-purpose building blocks that know nothing of the protocols."""
